#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serai_mount.h"

// These four have the same bits as ST_*, MS_* and MOUNT_ATTR_*.
enum { ATTRIBUTES = MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, ST_NOSYMFOLLOW_BIT = 0x2000, MS_NOSYMFOLLOW_BIT = 256 };

int serai_remount(int root, uint64_t set, uint64_t clear) {
  struct statfs status;
  if (fstatfs(root, &status) < 0) return -errno;
  unsigned long old = (unsigned long)status.f_flags & ATTRIBUTES, flags = (old & ~clear) | set;
  if (flags == old) return 0;
  // A remount replaces all flags but those for access times.
  if (status.f_flags & ST_NOSYMFOLLOW_BIT) flags |= MS_NOSYMFOLLOW_BIT;
  char path[32];
  snprintf(path, sizeof path, "/proc/self/fd/%d", root);
  return mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | flags, NULL) < 0 ? -errno : 0;
}

int serai_propagate(const char *path, int recursive, uint64_t propagation) {
  return mount(NULL, path, NULL, propagation | (recursive ? MS_REC : 0), NULL) < 0 ? -errno : 0;
}

struct errand {
  void (*body)(void *);
  void *context;
};

static int run(void *argument) {
  const struct errand *errand = argument;
  int result = serai_propagate("/", 1, MS_PRIVATE);
  if (result == 0) errand->body(errand->context);
  return -result;
}

int serai_with_scratch_mounts(void (*body)(void *), void *context) {
  const size_t size = 512 << 10;
  char *stack = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (stack == MAP_FAILED) return -errno;
  // No handler may run in a process that has this one's memory.
  uint64_t all = ~0ull, before;
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, &before, sizeof all);
  struct errand errand = {body, context};
  pid_t child = clone(run, stack + size, CLONE_VM | CLONE_VFORK | CLONE_FILES | CLONE_NEWNS, &errand);
  int status = 0, result = child < 0 || waitpid(child, &status, __WALL) < 0 ? -errno : 0;
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &before, NULL, sizeof before);
  munmap(stack, size);
  return result < 0 ? result : WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}
