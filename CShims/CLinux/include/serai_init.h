// The in-task init: a freestanding program of a few KB (no libc, no data) that is compiled into this library as one
// section and written out as an ELF file, so that a plain `swift build` needs no second linker run.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/// Descriptors the init expects: where it leaves the task's wait status, and the socket on which a failed exec is told.
enum { SERAI_INIT_STATUS_FD = 3, SERAI_INIT_REPORT_FD = 4 };
/// A keeper has the status file too, and here the pidfd of its task and the first of its two log pipes.
enum { SERAI_KEEPER_TASK_FD = 4, SERAI_KEEPER_OUTPUT_FD = 5 };
/// First four bytes of the status file once the task has ended; the next four are the wait(2) status.
enum { SERAI_INIT_MAGIC = 0x53455241 };
/// The step number the init puts into the report of a failed execve (see Isolation's Report).
enum { SERAI_INIT_STEP_EXECUTE = 255 };

/// The listening socket on which the init takes commands to run in the task. It is closed if the task needs none.
enum { SERAI_INIT_COMMANDS_FD = 6 };
/// A request on that socket. It comes with five descriptors: the three streams, the working directory, and a file of
/// `file_size` bytes. The file begins with the 64-bit offsets of its strings: path, arguments, 0, variables, 0.
///
/// The answer is a report if the command cannot start, else the eight bytes of a status file. Hanging up kills the command.
struct serai_command_request {
  uint64_t file_size;
  uint64_t has_terminal;
};

/// Writes the init's ELF image into `buffer`; returns its size, or -ENOSPC.
ssize_t serai_init_image(uint8_t *_Nonnull buffer, size_t capacity);
