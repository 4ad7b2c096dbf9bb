// older-kernel 5.10|5.15 COMMAND...: runs a command, and all that it starts, as if on that version of Linux. What such a kernel
// lacks is refused with the error that it gives. Needs root. A seccomp filter does it, so it holds for static programs too.
//
// 5.15 stands for 5.14 to 5.18: idmapped mounts, but not of a tmpfs and not as layers of an overlay; Landlock 1; no copies of
// detached mounts; no noswap, MFD_EXEC or PIDFD_GET_INFO. 5.10 also has no mount_setattr and no Landlock. The files of cgroups
// and /proc, and what uname says, stay as they are.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/filter.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define IF_EQUAL(value, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, otherwise)
#define REFUSE(error) (SECCOMP_RET_ERRNO | (error))
#define ON(call, action) LOAD(nr), IF_EQUAL(call, 1), RETURN(action)
#define ON_BITS(call, argument, mask, bits, action) \
  LOAD(nr), IF_EQUAL(call, 4), LOAD(args[argument]), BPF_STMT(BPF_ALU | BPF_AND | BPF_K, mask), IF_EQUAL(bits, 1), RETURN(action)

// The architecture is not looked at: no 32-bit call with one of these numbers matters to a test.
static int install(int is_5_10) {
  struct sock_filter code[] = {
    ON(SYS_mount_setattr, is_5_10 ? REFUSE(ENOSYS) : SECCOMP_RET_USER_NOTIF),
    ON(SYS_landlock_create_ruleset, is_5_10 ? REFUSE(ENOSYS) : SECCOMP_RET_USER_NOTIF),
    ON(SYS_fsconfig, SECCOMP_RET_USER_NOTIF),
    ON(SYS_open_tree, SECCOMP_RET_USER_NOTIF),
    ON(SYS_mount, SECCOMP_RET_USER_NOTIF),
    ON_BITS(SYS_memfd_create, 1, 0x10, 0x10, REFUSE(EINVAL)),  // MFD_EXEC
    ON_BITS(SYS_ioctl, 1, 0xc000ffff, 0xc000ff0b, REFUSE(ENOTTY)),  // PIDFD_GET_INFO, of any size
    RETURN(SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {.len = sizeof code / sizeof *code, .filter = code};
  return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
}

// Copies what a caller's argument points to, and ends it as a string.
static char *fetch(int process, __u64 address, char *buffer, size_t size) {
  memset(buffer, 0, size);
  int memory = openat(process, "mem", O_RDONLY);
  if (pread(memory, buffer, size - 1, (off_t)address) < 0) buffer[0] = 0;
  close(memory);
  return buffer;
}

enum kind { PLAIN, IDMAPPED, DETACHED };

// What kind of mount a path below the caller's directory in /proc is on.
static enum kind kind_of(int process, const char *path) {
  struct statx status;
  if (statx(process, path, 0, STATX_MNT_ID, &status) < 0) return PLAIN;
  FILE *table = fdopen(openat(process, "mountinfo", O_RDONLY), "r");
  if (!table) return PLAIN;
  enum kind kind = DETACHED;
  char line[16384], options[256];
  unsigned long long id;
  while (fgets(line, sizeof line, table))
    if (sscanf(line, "%llu %*s %*s %*s %*s %255s", &id, options) == 2 && id == status.stx_mnt_id)
      kind = strstr(options, "idmapped") ? IDMAPPED : PLAIN;
  fclose(table);
  return kind;
}

// Whether an overlay's option names a layer that is idmapped or detached.
static int has_bad_layer(int process, const char *key, char *value) {
  if (!value || (strcmp(key, "lowerdir") && strcmp(key, "upperdir"))) return 0;
  for (char *layer; (layer = strsep(&value, ":"));) {
    char path[4200];
    if (!strncmp(layer, "/proc/self/", 11)) snprintf(path, sizeof path, "%s", layer + 11);
    else snprintf(path, sizeof path, "%s/%s", layer[0] == '/' ? "root" : "cwd", layer);
    if (kind_of(process, path) != PLAIN) return 1;
  }
  return 0;
}

// The call's result; 0 leaves it to the kernel.
static int judge(int process, const struct seccomp_data *call) {
  char key[64], text[4096], descriptor[32];
  snprintf(descriptor, sizeof descriptor, "fd/%d", (int)call->args[0]);
  switch (call->nr) {
  case SYS_landlock_create_ruleset: return call->args[0] == 0;  // The question for the version.
  case SYS_open_tree:
    return !*fetch(process, call->args[1], key, sizeof key) && kind_of(process, descriptor) == DETACHED ? -EINVAL : 0;
  case SYS_fsconfig:
    if (!strcmp(fetch(process, call->args[2], key, sizeof key), "noswap")) return -EINVAL;
    return has_bad_layer(process, key, fetch(process, call->args[3], text, sizeof text)) ? -EINVAL : 0;
  case SYS_mount:
    if (strcmp(fetch(process, call->args[2], key, sizeof key), "overlay")) return 0;
    for (char *rest = fetch(process, call->args[4], text, sizeof text), *option; (option = strsep(&rest, ","));) {
      const char *name = strsep(&option, "=");
      if (has_bad_layer(process, name, option)) return -EINVAL;
    }
    return 0;
  default: {
    struct mount_attr attributes;
    memcpy(&attributes, fetch(process, call->args[3], text, sizeof attributes + 1), sizeof attributes);
    struct statfs status = {0};
    int root = openat(process, descriptor, O_PATH);
    fstatfs(root, &status);
    close(root);
    return attributes.attr_set & MOUNT_ATTR_IDMAP && status.f_type == TMPFS_MAGIC ? -EINVAL : 0;
  }
  }
}

// Answers until the last process with the filter has ended.
static _Noreturn void serve(int listener) {
  // A supervisor outlives the service and the session of its agent, and so must this process.
  setsid();
  glob_t tops;
  if (glob("/sys/fs/cgroup/{,unified/,systemd/}cgroup.procs", GLOB_BRACE, NULL, &tops) == 0)
    for (size_t i = 0; i < tops.gl_pathc; i++) dprintf(open(tops.gl_pathv[i], O_WRONLY), "0");
  dup2(listener, 0);
  syscall(SYS_close_range, 1, ~0u, 0);
  struct pollfd event = {.fd = 0, .events = POLLIN};
  while (poll(&event, 1, -1) > 0 && !(event.revents & POLLHUP)) {
    struct seccomp_notif request = {0};
    if (ioctl(0, SECCOMP_IOCTL_NOTIF_RECV, &request) < 0) continue;
    char path[32];
    snprintf(path, sizeof path, "/proc/%u", request.pid);
    int process = open(path, O_PATH | O_DIRECTORY), result = judge(process, &request.data);
    close(process);
    struct seccomp_notif_resp response = {
      .id = request.id,
      .val = result > 0 ? result : 0,
      .error = result < 0 ? result : 0,
      .flags = result == 0 ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0,
    };
    ioctl(0, SECCOMP_IOCTL_NOTIF_SEND, &response);
  }
  _exit(0);
}

static _Noreturn void fail(const char *what) {
  perror(what);
  exit(125);
}

int main(int count, char **arguments) {
  if (count < 3 || (strcmp(arguments[1], "5.10") && strcmp(arguments[1], "5.15"))) {
    fprintf(stderr, "usage: older-kernel 5.10|5.15 COMMAND...\n");
    return 125;
  }
  // The server must not have the filter, so it is started first, and shares the descriptors until it has the listener.
  int order[2], receipt[2], listener;
  if (pipe2(order, O_CLOEXEC) < 0 || pipe2(receipt, O_CLOEXEC) < 0) fail("pipe");
  pid_t middle = (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
  if (middle == 0) {
    pid_t server = (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
    if (server != 0) _exit(server < 0);
    if (read(order[0], &listener, sizeof listener) < 0 || listener < 0 || unshare(CLONE_FILES) < 0) _exit(1);
    // Its command line must not look like the command's.
    for (int i = 2; i < count; i++) memset(arguments[i], 0, strlen(arguments[i]));
    if (write(receipt[1], "", 1) == 1) serve(listener);
    _exit(1);
  }
  int status;
  if (middle < 0 || waitpid(middle, &status, 0) < 0 || status != 0) fail("clone");
  listener = install(!strcmp(arguments[1], "5.10"));
  char byte;
  if (write(order[1], &listener, sizeof listener) < 0 || listener < 0 || read(receipt[0], &byte, 1) < 0) fail("seccomp");
  execvp(arguments[2], arguments + 2);
  fail(arguments[2]);
}
