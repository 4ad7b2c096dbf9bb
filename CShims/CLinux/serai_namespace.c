#define _GNU_SOURCE
#include "serai_process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define RESULT(expression) ({ __typeof__(expression) r_ = (expression); r_ < 0 ? (__typeof__(r_))-errno : r_; })

// Lives only to hold what it shares with us or has of its own, until it is killed. Our memory is among it: nothing but
// system calls.
static int hold(void *ignored) {
  (void)ignored;
  // arm64 has no pause(2).
  for (;;) syscall(SYS_ppoll, NULL, 0L, NULL, NULL, 0L);
}

int serai_renew_descriptors(uint32_t first) {
  _Alignas(16) char stack[1024];
  // The kernel makes a new table where the old one is somebody else's, too.
  pid_t other = RESULT(clone(hold, stack + sizeof stack, CLONE_VM | CLONE_FILES, NULL));
  if (other < 0) return other;
  int result = RESULT((int)syscall(SYS_close_range, first, ~0u, CLOSE_RANGE_UNSHARE));
  kill(other, SIGKILL);
  while (waitpid(other, NULL, __WALL) < 0 && errno == EINTR) continue;
  return result;
}

// SECBIT_NO_SETUID_FIXUP of linux/securebits.h
enum { NO_SETUID_FIXUP = 4 };

pid_t serai_user_namespace_hold(void **stack, uint32_t owner) {
  const size_t size = 4096;
  *stack = malloc(size);
  if (!*stack) return -ENOMEM;
  // The stack grows down, from an address of which 16 is a factor.
  char *top = (char *)(((uintptr_t)*stack + size) & ~(uintptr_t)15);
  // By number: glibc's function would change all threads. The effective id is the owner's, and the capabilities stay.
  int bits = prctl(PR_GET_SECUREBITS, 0, 0, 0, 0);
  if (bits < 0 || prctl(PR_SET_SECUREBITS, bits | NO_SETUID_FIXUP, 0, 0, 0) < 0 || syscall(SYS_setresuid, -1, owner, -1) < 0) {
    int error = errno;
    free(*stack);
    return -error;
  }
  pid_t helper = RESULT(clone(hold, top, CLONE_VM | CLONE_NEWUSER | SIGCHLD, NULL));
  // Cannot fail: the real and the saved id are still the old one.
  syscall(SYS_setresuid, -1, syscall(SYS_getuid), -1);
  prctl(PR_SET_SECUREBITS, bits, 0, 0, 0);
  if (helper < 0) free(*stack);
  return helper;
}

void serai_user_namespace_reap(pid_t helper, void *stack) {
  while (waitpid(helper, NULL, __WALL) < 0 && errno == EINTR) continue;
  free(stack);
}

int serai_setfsids(uint32_t uid, uint32_t gid) {
  // Both report the old id, whatever happens: ask again with an id that is never accepted.
  syscall(SYS_setfsgid, gid);
  syscall(SYS_setfsuid, uid);
  if ((uint32_t)syscall(SYS_setfsuid, -1) != uid || (uint32_t)syscall(SYS_setfsgid, -1) != gid) return -EPERM;
  return 0;
}

int serai_secure_bits(unsigned long bits) { return RESULT(prctl(PR_SET_SECUREBITS, bits, 0, 0, 0)); }

int serai_loopback_up(void) {
  int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (control < 0) return -errno;
  struct ifreq request;
  memset(&request, 0, sizeof request);
  memcpy(request.ifr_name, "lo", 3);
  request.ifr_flags = IFF_UP | IFF_RUNNING;
  int result = RESULT(ioctl(control, SIOCSIFFLAGS, &request));
  close(control);
  return result;
}

// linux/landlock.h and linux/bpf.h of Debian 12 are older than what is used here; the layouts never change.
struct landlock_ruleset {
  uint64_t handled_access_fs, handled_access_net, scoped;
};
struct landlock_beneath {
  uint64_t allowed_access;
  int32_t parent_fd;
} __attribute__((packed));

int serai_landlock_abi(void) { return RESULT((int)syscall(SYS_landlock_create_ruleset, NULL, 0, 1)); }
int serai_landlock_create(uint64_t file_access, uint64_t scoped) {
  struct landlock_ruleset ruleset = {file_access, 0, scoped};
  // An older kernel refuses a structure that is longer than its own, unless the rest is zero.
  return RESULT((int)syscall(SYS_landlock_create_ruleset, &ruleset, sizeof ruleset, 0));
}
int serai_landlock_allow(int ruleset, int fd, uint64_t access) {
  struct landlock_beneath rule = {access, fd};
  return RESULT((int)syscall(SYS_landlock_add_rule, ruleset, 1, &rule, 0));
}
int serai_landlock_restrict(int ruleset) { return RESULT((int)syscall(SYS_landlock_restrict_self, ruleset, 0)); }

struct bpf_load {
  uint32_t type, count;
  uint64_t instructions, license;
  uint32_t log_level, log_size;
  uint64_t log_buffer;
  uint32_t kernel_version, flags;
};
struct bpf_attach {
  uint32_t target, program, type, flags, replaced;
};

int serai_bpf_load_device(const void *instructions, uint32_t count) {
  static const char license[] = "Apache-2.0";
  struct bpf_load load = {
    .type = 15,  // BPF_PROG_TYPE_CGROUP_DEVICE
    .count = count,
    .instructions = (uintptr_t)instructions,
    .license = (uintptr_t)license,
  };
  int program = RESULT((int)syscall(SYS_bpf, 5, &load, sizeof load));  // BPF_PROG_LOAD; the descriptor has O_CLOEXEC
  struct rlimit before;
  if (program != -EPERM || getrlimit(RLIMIT_MEMLOCK, &before) < 0) return program;
  // Before Linux 5.11 all of root's programs count against this limit, and the usual 64 KiB are enough for a dozen tasks.
  // It is put back, because tasks inherit it.
  const struct rlimit none = {RLIM_INFINITY, RLIM_INFINITY}, most = {before.rlim_max, before.rlim_max};
  if (setrlimit(RLIMIT_MEMLOCK, &none) < 0) setrlimit(RLIMIT_MEMLOCK, &most);
  program = RESULT((int)syscall(SYS_bpf, 5, &load, sizeof load));
  setrlimit(RLIMIT_MEMLOCK, &before);
  return program;
}
int serai_bpf_attach_device(int cgroup, int program, int replaced) {
  struct bpf_attach attach = {
    .target = (uint32_t)cgroup,
    .program = (uint32_t)program,
    .type = 6,                              // BPF_CGROUP_DEVICE
    .flags = replaced >= 0 ? 2u | 4u : 2u,  // BPF_F_ALLOW_MULTI, BPF_F_REPLACE
    .replaced = replaced >= 0 ? (uint32_t)replaced : 0,
  };
  return RESULT((int)syscall(SYS_bpf, 8, &attach, sizeof attach));  // BPF_PROG_ATTACH
}
