// A process that builds what its maker is to live in.
#pragma once
#include <stddef.h>

struct serai_builder;

/// Makes a process that shares the caller's memory, descriptors and namespaces, and whose credentials and system call
/// filters are those that the caller has now, whatever it gives up afterwards. It waits for `serai_builder_work`. NULL
/// and `error` (-errno) when there can be none.
struct serai_builder *_Nullable serai_builder_start(size_t stack_bytes, void (*_Nonnull build)(void *_Nullable context),
                                                    void *_Nullable context, int *_Nonnull error);
/// Runs `build` in it. Returns 1 when that has returned, 0 when the process has ended before. Both processes have the
/// same thread-local storage: so never do both run at a time, but for system calls.
///
/// The builder then detaches what is mounted over its working directory, while the caller goes on, and ends. The
/// caller goes on with a table of descriptors of its own, which is no larger than its open descriptors need.
int serai_builder_work(struct serai_builder *_Nonnull builder);
/// Waits for its end; -errno of the detaching. It must have worked. Its memory is not given back: the caller is about
/// to execute a program, and has no time for it.
int serai_builder_finish(struct serai_builder *_Nonnull builder);
