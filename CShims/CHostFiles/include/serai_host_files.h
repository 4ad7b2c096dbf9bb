// Calls for noticing changes of the host's files. Failures are returned as -errno.
#pragma once
#include <stdbool.h>

/// A fanotify group that becomes readable with the first change.
int serai_changes_open(void);
/// Subscribes to changes of a file, or of a directory and its names. No link is followed at the end of `path`.
int serai_changes_add(int group, int directory, const char *path, bool is_directory);
/// Whether the group has subscribed to what `path` leads to now.
bool serai_changes_include(int group, const char *path);
