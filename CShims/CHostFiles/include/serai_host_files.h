// Calls for following changes of the host's files. Failures are returned as -errno.
#pragma once
#include <stddef.h>
#include <stdint.h>

/// A non-blocking fanotify group whose events name a directory by its file system id and file handle.
int serai_directory_events_open(void);
/// Subscribes to changes of names and attributes in the whole file system of `path`, and stores that file system's id.
int serai_directory_events_add(int group, const char *path, uint64_t *file_system);
/// open_by_handle_at(2) with O_PATH. `handle` is a struct file_handle of any alignment.
int serai_open_handle(int mount, const void *handle, size_t size);
/// Makes the file system of a mount's root forget the cached names that nobody is using.
int serai_forget_names(int mount);
/// Opens the user namespace that owns a namespace.
int serai_namespace_owner(int namespace_file);
