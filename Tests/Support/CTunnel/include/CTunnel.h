#pragma once

/// Makes a tunnel device of this name whose packets the descriptor gives and takes (tun(4)): IP alone, nothing in front.
/// Returns the descriptor, or -errno.
int tunnel_open(const char *name);
