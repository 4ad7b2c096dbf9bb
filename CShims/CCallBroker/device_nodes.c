// mknod(2) for a task in a user namespace. The filter has checked the device, which is in a register and cannot change. The path
// is copied once, and its directory is then held by a descriptor.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/openat2.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker.h"

// Replaces `directory` by the one that `path` leads to from it, if the caller may create files there. A child does that in the
// caller's user namespace, where capabilities count only over the task's own files.
static int descend(int directory, const char *path, int namespace, uint64_t capabilities) {
  pid_t child = (pid_t)syscall(SYS_clone, CLONE_FILES, 0, 0, 0, 0);
  if (child == 0) {
    if (setns(namespace, CLONE_NEWUSER) < 0 || prctl(PR_SET_DUMPABLE, 0) < 0 || !serai_hold_only(capabilities)) _exit(1);
    // Links in /proc would be followed with the rights of this process over itself.
    struct open_how how = {.flags = O_PATH | O_DIRECTORY, .resolve = RESOLVE_NO_MAGICLINKS};
    int found = (int)syscall(SYS_openat2, directory, path, &how, sizeof how);
    _exit(found < 0 || syscall(SYS_faccessat2, found, ".", W_OK | X_OK, AT_EACCESS) < 0 || dup2(found, directory) < 0);
  }
  int status;
  if (child < 0 || waitpid(child, &status, __WALL | WUNTRACED) != child) return 0;
  // A task that sees the host's processes can stop it.
  if (WIFSTOPPED(status)) kill(child, SIGKILL);
  return status == 0;
}

int serai_make_node(const struct caller *caller, int listener, const struct seccomp_notif *request) {
  uint64_t capabilities = serai_caller_field(caller, "\nCapEff:", 0, 16);
  if (!(capabilities >> CAP_MKNOD & 1)) return 0;
  int has_start = request->data.nr == SYS_mknodat;
  // The path, the mode and the device.
  const __u64 *arguments = request->data.args + has_start;
  char path[PATH_MAX], start[32] = "cwd";
  ssize_t length = pread(openat(caller->thread, "mem", O_RDONLY), path, sizeof path, (off_t)arguments[0]);
  if (length <= 0 || !memchr(path, 0, (size_t)length)) return 0;
  int number = has_start ? (int)request->data.args[0] : AT_FDCWD;
  if (number != AT_FDCWD && path[0] != '/') snprintf(start, sizeof start, "fd/%d", number);
  int directory = openat(caller->thread, start, O_PATH | O_DIRECTORY);
  int root = openat(caller->thread, "root", O_PATH | O_DIRECTORY);
  int namespace = openat(caller->thread, "ns/user", O_RDONLY);
  if (directory < 0 || root < 0 || namespace < 0) return 0;
  // All of that was the caller's only if it still waits.
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &request->id) < 0) return 0;

  char *slash = strrchr(path, '/');
  const char *parent = !slash ? "." : slash == path ? "/" : path, *name = slash ? slash + 1 : path;
  if (slash) *slash = 0;
  if (!*name || fchdir(root) < 0 || chroot(".") < 0 || !serai_take_file_ids(caller)) return 0;
  // If the caller may not, the kernel knows best why.
  if (!descend(directory, parent, namespace, capabilities)) return 0;
  if (!serai_hold_only(1u << CAP_MKNOD | (capabilities & 1u << CAP_DAC_OVERRIDE))) return 0;
  return syscall(SYS_mknodat, directory, name, (uint16_t)arguments[1], (uint32_t)arguments[2]) < 0 ? -errno : 1;
}
