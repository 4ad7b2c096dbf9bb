// The filter that hands calls to the broker, and the broker itself.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <linux/seccomp.h>
#include <signal.h>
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

#include "broker.h"
#include "serai_broker.h"

// Linux 5.19: once the broker has a call, only a fatal signal interrupts it.
#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif

enum {
  // What fits into a filter.
  MOST_DEVICES = 256,
  // For each listener. The memory of a node's inode is charged to the broker, not to the task.
  MOST_NODES = 16384,
};

struct filter {
  struct sock_filter code[BPF_MAXINSNS];
  unsigned short length;
};

#define APPEND(filter, ...)                                       \
  do {                                                            \
    struct sock_filter part[] = {__VA_ARGS__};                    \
    memcpy((filter)->code + (filter)->length, part, sizeof part); \
    (filter)->length += COUNT(part);                              \
  } while (0)

// `mode` is the index of that argument; the device follows it.
static void add_nodes(struct filter *filter, int call, int mode, const struct serai_device *devices, int count) {
  APPEND(filter, IF_EQUAL(call, 1, 0), BPF_STMT(BPF_JMP | BPF_JA, 7 * count + 1));
  for (const struct serai_device *device = devices; device < devices + count; device++) {
    uint32_t mask = device->has_all_minors ? 0xfff00 : ~0u;
    uint32_t number = (device->minor & 0xff) | device->major << 8 | (device->minor & ~0xffu) << 12;
    APPEND(filter, LOAD(args[mode]), AND(S_IFMT), IF_EQUAL(device->is_block ? S_IFBLK : S_IFCHR, 0, 4),
           LOAD(args[mode + 1]), AND(mask), IF_EQUAL(number & mask, 0, 1), RETURN(SECCOMP_RET_USER_NOTIF));
  }
  APPEND(filter, RETURN(SECCOMP_RET_ALLOW));
}

// `mode` is the index of that argument.
static void add_group_bit(struct filter *filter, int call, int mode) {
  APPEND(filter, IF_EQUAL(call, 0, 5), LOAD(args[mode]), AND(S_ISGID), IF_EQUAL(0, 0, 1), RETURN(SECCOMP_RET_ALLOW),
         RETURN(SECCOMP_RET_USER_NOTIF));
}

int serai_broker_filter(bool raw_sockets, bool group_bit, const struct serai_device *devices, int count) {
  struct filter filter = {.length = 0};
  if (count > MOST_DEVICES) count = MOST_DEVICES;
  APPEND(&filter, LOAD(arch), IF_EQUAL(OWN_ARCHITECTURE, 1, 0), RETURN(SECCOMP_RET_ALLOW), LOAD(nr));
  add_nodes(&filter, SYS_mknodat, 2, devices, count);
#ifdef SYS_mknod
  add_nodes(&filter, SYS_mknod, 1, devices, count);
#endif
  if (group_bit) {
    add_group_bit(&filter, SYS_fchmod, 1);
    add_group_bit(&filter, SYS_fchmodat, 2);
    add_group_bit(&filter, SYS_fchmodat2, 2);
#ifdef SYS_chmod
    add_group_bit(&filter, SYS_chmod, 1);
#endif
  }
  if (raw_sockets) {
    // The mask leaves the type without its flags.
    APPEND(&filter, IF_EQUAL(SYS_socket, 0, 8), LOAD(args[0]), IF_EQUAL(AF_PACKET, 5, 0), IF_EQUAL(AF_INET, 1, 0),
           IF_EQUAL(AF_INET6, 0, 4), LOAD(args[1]), AND(0xf), IF_EQUAL(SOCK_RAW, 0, 1), RETURN(SECCOMP_RET_USER_NOTIF));
  }
  APPEND(&filter, RETURN(SECCOMP_RET_ALLOW));
  struct sock_fprog program = {.len = filter.length, .filter = filter.code};
  // A call that is restarted after a signal would find its own node.
  unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER;
  long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &program);
  if (listener < 0 && errno == EINVAL) listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
  return listener < 0 ? -errno : (int)listener;
}

unsigned long long serai_caller_field(const struct caller *caller, const char *name, int column, int base) {
  char *at = strstr(caller->status, name);
  if (!at) return 0;
  at += strlen(name);
  unsigned long long value = 0;
  for (int i = 0; i <= column; i++) value = strtoull(at, &at, base);
  return value;
}

static bool changes_mode(const struct seccomp_notif *request) {
#ifdef SYS_chmod
  if (request->data.nr == SYS_chmod) return true;
#endif
  return request->data.nr == SYS_fchmod || request->data.nr == SYS_fchmodat || request->data.nr == SYS_fchmodat2;
}

// Read at the start, because a worker leaves the host's /proc behind.
static struct stat our_namespace;

int serai_is_our_namespace(int namespace) {
  struct stat theirs;
  return fstat(namespace, &theirs) == 0 && theirs.st_ino == our_namespace.st_ino;
}

// Whether a thread is in its task's own user namespace. In one that it has made itself it holds every capability.
static int is_in_task_namespace(int thread) {
  int own = openat(thread, "ns/user", O_RDONLY);
  if (own < 0) return 0;
  int parent = ioctl(own, NS_GET_PARENT);
  close(own);
  if (parent < 0) return 0;
  int is_ours = serai_is_our_namespace(parent);
  close(parent);
  return is_ours;
}

// Whether the broker acts for the thread that has made a request. `caller->thread` is to be closed in any case.
static int identify(struct caller *caller, int listener, const struct seccomp_notif *request) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%u", request->pid);
  caller->thread = open(path, O_PATH | O_DIRECTORY);
  // While the call is still waiting, the number is that of its thread.
  if (caller->thread < 0 || ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &request->id) < 0) return 0;
  int file = openat(caller->thread, "status", O_RDONLY);
  if (file < 0) return 0;
  ssize_t length = read(file, caller->status, sizeof caller->status);
  close(file);
  // A text that is cut off may end within a number.
  if (length <= 0 || length == sizeof caller->status) return 0;
  caller->status[length] = 0;
  // A mode is changed with no right that the caller lacks.
  return changes_mode(request) || is_in_task_namespace(caller->thread);
}

// A positive result is success, and 0 leaves the call to the kernel.
static void reply(int listener, const struct seccomp_notif *request, int result) {
  struct seccomp_notif_resp response = {
    .id = request->id, .error = result < 0 ? result : 0, .flags = result == 0 ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static void give_socket(int listener, const struct seccomp_notif *request, int made) {
  if (made <= 0) return reply(listener, request, made);
  struct seccomp_notif_addfd gift = {
    .id = request->id,
    .flags = SECCOMP_ADDFD_FLAG_SEND,
    .srcfd = (uint32_t)made,
    .newfd_flags = request->data.args[1] & SOCK_CLOEXEC ? O_CLOEXEC : 0,
  };
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_ADDFD, &gift) < 0) reply(listener, request, -errno);
  close(made);
}

// Waits for one event of a descriptor, so a task has one call in progress at most. The event carries the number of nodes made.
static int watch(int queue, int operation, int descriptor, uint64_t nodes) {
  struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.u64 = nodes << 32 | (uint32_t)descriptor};
  return epoll_ctl(queue, operation, descriptor, &event) == 0;
}

// Carries out a call in a process of its own, which takes the caller's ids and namespaces and ends with them. So the broker never
// has to get its own back, and a task's file system that hangs holds up no other task.
static _Noreturn void work(int queue, int listener, uint64_t nodes, const struct caller *caller,
                           const struct seccomp_notif *request) {
  if (request->data.nr == SYS_socket) {
    give_socket(listener, request, serai_make_socket(caller, &request->data));
  } else if (changes_mode(request)) {
    reply(listener, request, serai_change_mode(caller, listener, request));
  } else {
    int result = nodes < MOST_NODES ? serai_make_node(caller, listener, request) : -EDQUOT;
    reply(listener, request, result);
    nodes += result > 0;
  }
  _exit(!watch(queue, EPOLL_CTL_MOD, listener, nodes));
}

// Answers a listener's next call, and watches it again.
static void answer(int queue, int listener, uint64_t nodes) {
  struct seccomp_notif request;
  memset(&request, 0, sizeof request);
  struct caller caller = {.thread = -1};
  pid_t worker = -1;
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &request) < 0) {
    // The caller has been interrupted.
  } else if (!identify(&caller, listener, &request)) {
    reply(listener, &request, changes_mode(&request) ? -EPERM : 0);
  } else if ((worker = (pid_t)syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)) < 0) {
    reply(listener, &request, -ENOMEM);
  } else if (worker == 0) {
    work(queue, listener, nodes, &caller, &request);
  }
  if (caller.thread >= 0) close(caller.thread);
  if (worker < 0) watch(queue, EPOLL_CTL_MOD, listener, nodes);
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
  int queue = epoll_create1(0);
  // Workers are not waited for.
  signal(SIGCHLD, SIG_IGN);
  // Without a broker, the calls that were meant for it fail.
  if (queue < 0 || stat("/proc/self/ns/user", &our_namespace) < 0 || !serai_confine_broker()) _exit(1);

  int watched = watch(queue, EPOLL_CTL_ADD, control, 0);
  while (watched > 0) {
    struct epoll_event event;
    if (epoll_wait(queue, &event, 1, -1) != 1) continue;
    int source = (int)(uint32_t)event.data.u64;
    if (source == control) {
      int listener = receive(control);
      if (listener >= 0) {
        watched += watch(queue, EPOLL_CTL_ADD, listener, 0);
        watch(queue, EPOLL_CTL_MOD, control, 0);
        continue;
      }
    } else if (!(event.events & EPOLLHUP)) {
      answer(queue, source, event.data.u64 >> 32);
      continue;
    }
    epoll_ctl(queue, EPOLL_CTL_DEL, source, NULL);
    if (source != control) close(source);
    // The last task has gone: what was sent is still read, and the next sender starts a new broker.
    if (--watched == 1) shutdown(control, SHUT_RD);
  }
  _exit(0);
}

int serai_broker_start(void) {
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
