// The broker is a fork of a process with threads: it allocates nothing and takes no lock.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/nsfs.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serai_socket_rights.h"

#if defined(__x86_64__)
#define OWN_ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define OWN_ARCHITECTURE AUDIT_ARCH_AARCH64
#endif

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF_EQUAL(value, then, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, then, otherwise)

int serai_raw_socket_filter(void) {
  struct sock_filter code[] = {
    LOAD(arch),
    IF_EQUAL(OWN_ARCHITECTURE, 0, 10),
    LOAD(nr),
    IF_EQUAL(SYS_socket, 0, 8),
    LOAD(args[0]),
    IF_EQUAL(AF_PACKET, 5, 0),
    IF_EQUAL(AF_INET, 1, 0),
    IF_EQUAL(AF_INET6, 0, 4),
    LOAD(args[1]),
    BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0xf),  // The type without its flags.
    IF_EQUAL(SOCK_RAW, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {.len = sizeof code / sizeof *code, .filter = code};
  int listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
  return listener < 0 ? -errno : listener;
}

// The number in a column of a line of /proc/<pid>/status; 0 if there is no such line.
static unsigned long long field(const char *status, const char *name, int column, int base) {
  char *at = strstr(status, name);
  if (!at) return 0;
  at += strlen(name);
  unsigned long long value = 0;
  for (int i = 0; i <= column; i++) value = strtoull(at, &at, base);
  return value;
}

// Whether a thread is in its task's own user namespace. In one that it has made itself it holds every capability.
static int is_in_task_namespace(int thread) {
  int own = openat(thread, "ns/user", O_RDONLY);
  if (own < 0) return 0;
  int parent = ioctl(own, NS_GET_PARENT);
  close(own);
  if (parent < 0) return 0;
  struct stat theirs, ours;
  int is_ours = fstat(parent, &theirs) == 0 && stat("/proc/self/ns/user", &ours) == 0 && theirs.st_ino == ours.st_ino;
  close(parent);
  return is_ours;
}

// Makes the socket in the caller's network and as its user. 0: the caller has no CAP_NET_RAW, and the kernel shall answer.
static int make_socket(int thread, const struct seccomp_data *call, int home) {
  char status[16384];
  int file = openat(thread, "status", O_RDONLY);
  if (file < 0) return 0;
  ssize_t length = read(file, status, sizeof status - 1);
  close(file);
  status[length < 0 ? 0 : length] = 0;
  if (!(field(status, "\nCapEff:", 0, 16) >> CAP_NET_RAW & 1) || !is_in_task_namespace(thread)) return 0;
  int network = openat(thread, "ns/net", O_RDONLY);
  if (network < 0) return 0;
  int entered = setns(network, CLONE_NEWNET);
  close(network);
  if (entered < 0) return 0;
  syscall(SYS_setfsgid, field(status, "\nGid:", 3, 10));
  syscall(SYS_setfsuid, field(status, "\nUid:", 3, 10));
  int made = socket((int)call->args[0], (int)call->args[1], (int)call->args[2]);
  if (made < 0) made = -errno;
  syscall(SYS_setfsuid, 0);
  syscall(SYS_setfsgid, 0);
  setns(home, CLONE_NEWNET);
  return made;
}

static void answer(int listener, int home) {
  struct seccomp_notif request;
  memset(&request, 0, sizeof request);
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &request) < 0) return;
  char path[32];
  snprintf(path, sizeof path, "/proc/%u", request.pid);
  int thread = open(path, O_PATH | O_DIRECTORY);
  // While the call is still waiting, the number is that of its thread.
  int is_caller = thread >= 0 && ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &request.id) == 0;
  int result = is_caller ? make_socket(thread, &request.data, home) : 0;
  if (thread >= 0) close(thread);
  if (result > 0) {
    struct seccomp_notif_addfd gift = {
      .id = request.id,
      .flags = SECCOMP_ADDFD_FLAG_SEND,
      .srcfd = (uint32_t)result,
      .newfd_flags = request.data.args[1] & SOCK_CLOEXEC ? O_CLOEXEC : 0,
    };
    int error = ioctl(listener, SECCOMP_IOCTL_NOTIF_ADDFD, &gift) < 0 ? errno : 0;
    close(result);
    if (error == 0) return;
    result = -error;
  }
  struct seccomp_notif_resp reply = {
    .id = request.id, .error = result, .flags = result == 0 ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
}

// The next listener; -1 when no more can come.
static int receive(int control) {
  char byte;
  struct iovec part = {.iov_base = &byte, .iov_len = 1};
  _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof(int))];
  struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof space};
  int listener = -1;
  if (recvmsg(control, &message, 0) > 0 && CMSG_FIRSTHDR(&message)) {
    memcpy(&listener, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof listener);
  }
  return listener;
}

static int watch(int queue, int descriptor) {
  struct epoll_event event = {.events = EPOLLIN, .data.fd = descriptor};
  return epoll_ctl(queue, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

// Whoever looks for the supervisor by its name or its arguments must not find this process.
static void rename_process(const char *name) {
  prctl(PR_SET_NAME, name);
  char arguments[4096];
  ssize_t length = read(open("/proc/self/cmdline", O_RDONLY), arguments, sizeof arguments);
  if (length > 0) strncpy(program_invocation_name, name, (size_t)length - 1);
}

static _Noreturn void serve(int control) {
  rename_process("serai-sockets");
  if (dup2(control, 0) < 0 || syscall(SYS_close_range, 1, ~0u, 0) < 0) _exit(1);
  // Descriptor 0 stays taken to the end, so that no socket has that number.
  control = 0;
  int home = open("/proc/self/ns/net", O_RDONLY), queue = epoll_create1(0);
  int watched = watch(queue, control);
  while (watched > 0) {
    struct epoll_event event;
    if (epoll_wait(queue, &event, 1, -1) != 1) continue;
    int source = event.data.fd;
    if (source == control) {
      int listener = receive(control);
      if (listener >= 0) {
        watched += watch(queue, listener);
        continue;
      }
    } else if (!(event.events & EPOLLHUP)) {
      answer(source, home);
      continue;
    }
    epoll_ctl(queue, EPOLL_CTL_DEL, source, NULL);
    if (source != control) close(source);
    // The last task has gone: what was sent is still read, and the next sender starts a new broker.
    if (--watched == 1) shutdown(control, SHUT_RD);
  }
  _exit(0);
}

int serai_raw_socket_broker(void) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) return -errno;
  pid_t middle = (pid_t)syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0);
  if (middle == 0) {
    if (syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0) == 0) serve(ends[1]);
    _exit(0);
  }
  int error = errno;
  close(ends[1]);
  if (middle < 0) {
    close(ends[0]);
    return -error;
  }
  while (waitpid(middle, NULL, 0) < 0 && errno == EINTR) continue;
  return ends[0];
}
