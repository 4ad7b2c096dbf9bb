// chmod(2) with the set-group-id bit, for a task that may give the bit to directories alone. A filter cannot see a file's type,
// and the task could swap the file after a check, so the broker changes the file that it has looked at.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker.h"

// The file that a call names: `path` seen from a descriptor of the caller, or that descriptor if the path is empty.
struct target {
  int start, flags;
  char path[PATH_MAX];
  mode_t mode;
};

// The C library names a descriptor by /proc/self/fd/N, which would lead to the broker's. Returns N, or -1 for another path.
static int descriptor_in(const char *path) {
  int number, end = 0;
  return sscanf(path, "/proc/self/fd/%9d%n", &number, &end) == 1 && !path[end] ? number : -1;
}

// Returns 0 or -errno.
static int read_target(struct target *target, const struct caller *caller, const struct seccomp_data *call) {
  int has_start = call->nr == SYS_fchmodat || call->nr == SYS_fchmodat2, has_path = call->nr != SYS_fchmod;
  target->start = has_start || !has_path ? (int)call->args[0] : AT_FDCWD;
  target->mode = call->args[1 + has_start] & ALLPERMS & ~S_ISUID;
  target->flags = call->nr == SYS_fchmodat2 ? (int)call->args[3] : 0;
  target->path[0] = 0;
  if (!has_path) return target->start < 0 ? -EBADF : 0;
  if (target->flags & ~(AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH)) return -EINVAL;

  int memory = openat(caller->thread, "mem", O_RDONLY);
  ssize_t length = pread(memory, target->path, sizeof target->path, (off_t)call->args[has_start]);
  if (length <= 0) return -EFAULT;
  if (!memchr(target->path, 0, (size_t)length)) return -ENAMETOOLONG;
  if (!target->path[0] && !(target->flags & AT_EMPTY_PATH)) return -ENOENT;

  if (target->path[0] == '/') target->start = AT_FDCWD;
  int named = descriptor_in(target->path);
  if (named >= 0) {
    target->start = named;
    target->path[0] = 0;
  }
  return 0;
}

// Takes the caller's root, ids and user namespace, and those of its capabilities that chmod(2) asks for.
static int become(const struct caller *caller, int root, int namespace) {
  if (fchdir(root) < 0 || chroot(".") < 0 || !serai_take_file_ids(caller)) return 0;
  uint64_t wanted = 1u << CAP_FOWNER | 1u << CAP_DAC_OVERRIDE;
  if (setns(namespace, CLONE_NEWUSER) == 0) {
    wanted |= 1u << CAP_FSETID | 1u << CAP_DAC_READ_SEARCH;
  } else if (!serai_is_our_namespace(namespace)) {
    return 0;
  }
  return prctl(PR_SET_DUMPABLE, 0) == 0 && serai_hold_only(wanted & serai_caller_field(caller, "\nCapEff:", 0, 16));
}

int serai_change_mode(const struct caller *caller, int listener, const struct seccomp_notif *request) {
  struct target target;
  int problem = read_target(&target, caller, &request->data);
  if (problem < 0) return problem;

  char name[32] = "cwd";
  if (target.start != AT_FDCWD) snprintf(name, sizeof name, "fd/%d", target.start);
  int file = openat(caller->thread, name, O_PATH);
  if (file < 0) return -EBADF;
  int root = openat(caller->thread, "root", O_PATH | O_DIRECTORY);
  int namespace = openat(caller->thread, "ns/user", O_RDONLY);
  int descriptors = open("/proc/self/fd", O_PATH | O_DIRECTORY);
  // All of that was the caller's only if it still waits.
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &request->id) < 0 || !become(caller, root, namespace)) return -EPERM;

  if (target.path[0]) {
    // Links in /proc would be followed with the rights of this process over itself.
    struct open_how how = {.flags = O_PATH, .resolve = RESOLVE_NO_MAGICLINKS};
    if (target.flags & AT_SYMLINK_NOFOLLOW) how.flags |= O_NOFOLLOW;
    file = (int)syscall(SYS_openat2, file, target.path, &how, sizeof how);
  }
  struct stat status;
  if (file < 0 || fstat(file, &status) < 0) return -errno;
  if (S_ISLNK(status.st_mode)) return -EOPNOTSUPP;

  // The kernel too drops the bit without an error, for a caller outside the file's group. So `chmod -R g+s` succeeds.
  mode_t mode = S_ISDIR(status.st_mode) ? target.mode : target.mode & ~S_ISGID;
  snprintf(name, sizeof name, "%d", file);
  return syscall(SYS_fchmodat, descriptors, name, mode) < 0 ? -errno : 1;
}
