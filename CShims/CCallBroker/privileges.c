// What the broker and its workers give up.
#define _GNU_SOURCE
#include <errno.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker.h"

static const uint64_t needed_capabilities =
  // To look at the caller in /proc.
  1u << CAP_SYS_PTRACE | 1u << CAP_DAC_OVERRIDE |
  // To take its namespaces, its root and its ids.
  1u << CAP_SYS_ADMIN | 1u << CAP_SYS_CHROOT | 1u << CAP_SETUID | 1u << CAP_SETGID |
  // To carry out its calls.
  1u << CAP_NET_RAW | 1u << CAP_MKNOD | 1u << CAP_FOWNER;

#define ALLOW(name) IF_EQUAL(SYS_##name, 0, 1), RETURN(SECCOMP_RET_ALLOW)

// CAP_SYS_ADMIN is needed for setns(2) alone. This takes away most else that it gives, such as mounting, and all programs.
static struct sock_filter needed_calls[] = {
  LOAD(arch), IF_EQUAL(OWN_ARCHITECTURE, 1, 0), RETURN(SECCOMP_RET_KILL_PROCESS), LOAD(nr),
  // The broker.
  ALLOW(epoll_ctl), ALLOW(epoll_pwait), ALLOW(recvmsg), ALLOW(shutdown), ALLOW(ioctl), ALLOW(openat), ALLOW(read),
  ALLOW(close), ALLOW(fstat), ALLOW(newfstatat), ALLOW(clone), ALLOW(exit_group), ALLOW(rt_sigreturn),
  ALLOW(restart_syscall),
  // Its workers.
  ALLOW(setns), ALLOW(setgroups), ALLOW(setfsgid), ALLOW(setfsuid), ALLOW(umask), ALLOW(capset), ALLOW(socket),
  ALLOW(pread64), ALLOW(fchdir), ALLOW(chroot), ALLOW(prctl), ALLOW(openat2), ALLOW(faccessat2), ALLOW(dup3),
  ALLOW(wait4), ALLOW(kill), ALLOW(mknodat), ALLOW(fchmodat),
#ifdef SYS_dup2
  // The C library prefers the older calls where the processor has them.
  ALLOW(dup2), ALLOW(epoll_wait),
#endif
  RETURN(SECCOMP_RET_ERRNO | EPERM),
};

int serai_hold_only(uint64_t capabilities) {
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  uint32_t low = (uint32_t)capabilities, high = (uint32_t)(capabilities >> 32);
  struct __user_cap_data_struct sets[] = {{.effective = low, .permitted = low}, {.effective = high, .permitted = high}};
  return syscall(SYS_capset, &header, sets) == 0;
}

int serai_confine_broker(void) {
  // The supervisor may lack a capability. Then only the calls that need it fail.
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  struct __user_cap_data_struct held[2];
  if (syscall(SYS_capget, &header, held) < 0) return 0;
  if (!serai_hold_only(needed_capabilities & held[0].permitted)) return 0;

  struct sock_fprog program = {.len = COUNT(needed_calls), .filter = needed_calls};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &program) == 0;
}

int serai_take_file_ids(const struct caller *caller) {
  // A missing line would read as root's id.
  char *at = strstr(caller->status, "\nGroups:\t");
  if (!at || !strstr(caller->status, "\nUid:") || !strstr(caller->status, "\nGid:")) return 0;

  gid_t groups[sizeof caller->status / 2];
  size_t count = 0;
  for (at += strlen("\nGroups:\t"); *at >= '0' && *at <= '9'; at += *at == ' ') groups[count++] = strtoul(at, &at, 10);
  if (syscall(SYS_setgroups, count, groups) < 0) return 0;

  long uid = (long)serai_caller_field(caller, "\nUid:", 3, 10), gid = (long)serai_caller_field(caller, "\nGid:", 3, 10);
  syscall(SYS_setfsgid, gid);
  syscall(SYS_setfsuid, uid);
  umask((mode_t)serai_caller_field(caller, "\nUmask:", 0, 8));
  // These calls report no failure, only the id before.
  return syscall(SYS_setfsgid, gid) == gid && syscall(SYS_setfsuid, uid) == uid;
}
