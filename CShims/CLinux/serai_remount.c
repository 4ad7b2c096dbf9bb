#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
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
  int result;
};

enum { STACK_BYTES = 512 << 10 };

static int run(void *argument) {
  const struct errand *errand = argument;
  int result = serai_propagate("/", 1, MS_PRIVATE);
  if (result == 0) errand->body(errand->context);
  return -result;
}

static void *run_unshared(void *argument) {
  struct errand *errand = argument;
  errand->result = unshare(CLONE_FS | CLONE_NEWNS) < 0 ? -errno : -run(errand);
  return NULL;
}

static int run_in_thread(struct errand *errand) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, STACK_BYTES);
  pthread_t thread;
  int error = pthread_create(&thread, &attributes, run_unshared, errand);
  pthread_attr_destroy(&attributes);
  if (error) return -error;

  pthread_join(thread, NULL);
  return errand->result;
}

static int run_in_process(struct errand *errand) {
  char *stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (stack == MAP_FAILED) return -errno;
  // No handler may run in a process that has this one's memory.
  uint64_t all = ~0ull, before;
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, &before, sizeof all);
  pid_t child = clone(run, stack + STACK_BYTES, CLONE_VM | CLONE_VFORK | CLONE_FILES | CLONE_NEWNS, errand);
  int status = 0, result = child < 0 || waitpid(child, &status, __WALL) < 0 ? -errno : 0;
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &before, NULL, sizeof before);
  munmap(stack, STACK_BYTES);
  return result < 0 ? result : WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}

// A process that shares our memory also shares the thread id that Swift's runtime has cached, and takes locks under that id. If
// another thread then waits for such a lock, the kernel refuses to unlock it (FUTEX_UNLOCK_PI), and both hang for good. Any
// Swift code may take one, for example to initialise a global. So the agent, which calls from its pools, gets a real thread.
//
// The supervisor and its children run Swift on their main thread alone. They must start no thread: that fails once they have
// unshared their process ids, and would keep them from entering a user namespace.
int serai_with_scratch_mounts(void (*body)(void *), void *context) {
  struct errand errand = {.body = body, .context = context};
  const int is_main_thread = syscall(SYS_gettid) == syscall(SYS_getpid);
  return is_main_thread ? run_in_process(&errand) : run_in_thread(&errand);
}
