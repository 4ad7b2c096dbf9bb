#define _GNU_SOURCE
#include "serai_builder.h"

#include <errno.h>
#include <linux/close_range.h>
#include <linux/futex.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serai_mount.h"

// The kernel itself writes ENDED when the process ends, however it does (CLONE_CHILD_CLEARTID).
enum { ENDED = 0, WAITING, WORKING, DETACHING, RELEASED };

struct serai_builder {
  _Atomic uint32_t state;
  int is_built;
  pid_t pid;
  void (*build)(void *);
  void *context;
};

static void enter(struct serai_builder *builder, uint32_t state) {
  builder->state = state;
  syscall(SYS_futex, &builder->state, FUTEX_WAKE, 1, NULL, NULL, 0);
}

static void wait_while(struct serai_builder *builder, uint32_t state) {
  while (builder->state == state) syscall(SYS_futex, &builder->state, FUTEX_WAIT, state, NULL, NULL, 0);
}

static int run(void *argument) {
  struct serai_builder *builder = argument;
  wait_while(builder, WAITING);
  builder->build(builder->context);
  builder->is_built = 1;
  enter(builder, DETACHING);
  // The kernel waits for a grace period here.
  const int error = -serai_unmount_detach(".");
  // The caller gets a new table of descriptors only while the old one is shared.
  wait_while(builder, DETACHING);
  return error;
}

struct serai_builder *serai_builder_start(size_t stack_bytes, void (*build)(void *), void *context, int *error) {
  struct serai_builder *builder = malloc(sizeof *builder);
  void *stack = mmap(NULL, stack_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (!builder || stack == MAP_FAILED) {
    *error = -ENOMEM;
    free(builder);
    return NULL;
  }
  *builder = (struct serai_builder){.state = WAITING, .build = build, .context = context};
  // Not CLONE_FS: who shares a working directory cannot enter a user namespace (setns(2)).
  const int flags = CLONE_VM | CLONE_FILES | CLONE_CHILD_CLEARTID | SIGCHLD;
  builder->pid = clone(run, (char *)stack + stack_bytes, flags, builder, NULL, NULL, &builder->state);
  if (builder->pid > 0) return builder;
  *error = -errno;
  munmap(stack, stack_bytes);
  free(builder);
  return NULL;
}

int serai_builder_work(struct serai_builder *builder) {
  enter(builder, WORKING);
  wait_while(builder, WORKING);
  if (!builder->is_built) return 0;

  // This closes nothing. If it fails, the caller keeps a table that may be larger than it needs.
  syscall(SYS_close_range, ~0u, ~0u, CLOSE_RANGE_UNSHARE);
  enter(builder, RELEASED);
  return 1;
}

int serai_builder_finish(struct serai_builder *builder) {
  int status = 0;
  pid_t ended;
  do ended = waitpid(builder->pid, &status, __WALL);
  while (ended < 0 && errno == EINTR);
  return ended < 0 ? -errno : WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}
