// Raw sockets, device nodes and the set-group-id bit: a seccomp filter hands the calls to a process outside the task, which
// carries them out.
// Failures are returned as -errno.
#pragma once
#include <stdbool.h>
#include <stdint.h>

/// A device of which a task may make nodes.
struct serai_device {
  bool is_block, has_all_minors;
  uint32_t major, minor;
};
/// Installs the filter in the caller and returns its listener. Of the devices the first 256 count.
int serai_broker_filter(bool raw_sockets, bool group_bit, const struct serai_device *devices, int count);
/// Starts the process that answers, and returns the socket over which it takes listeners. It is no child of the caller's,
/// and ends with the last task that it serves.
int serai_broker_start(void);
