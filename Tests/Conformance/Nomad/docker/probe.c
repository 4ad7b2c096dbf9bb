// Prints what a container can observe and do, one `key=value` a line. docker_view.py compares the lines.
//
//   probe task     all answers, then "ready". It serves its port; SIGHUP fills its memory, and other signals end it
//   probe exec     the answers about a process, for `alloc exec`
//   probe rights   its effective user and capabilities, for copies that are set-user-id or have file capabilities
//   probe pause    waits; Nomad holds a group's network with a container
//
// The value "?" means that this kernel cannot tell. Attempts that could change something run in a child, and only on what
// the comparison has set up.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <mqueue.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/user.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define COUNT(list) (sizeof(list) / sizeof(*(list)))
// Runs its body with `name` as each of the words in a text.
#define EACH(name, words) for (char *rest = strdup(words), *name; (name = strtok_r(rest, " ", &rest));)
// Prints "yes", or the error of the first call that fails. `calls` is true when all succeed, and runs in a child.
#define ATTEMPT(key, calls) \
  do { \
    pid_t child = fork(); \
    if (child == 0) _exit((errno = 0, (calls)) ? 0 : errno ? errno : EDOM); \
    say(key, "%s", outcome(child)); \
  } while (0)

#define NODE "10.99.0.1"
#define OUTSIDE "10.99.0.2"
enum { ECHO_PORT = 7007, SMALL_ID = 999, LARGE_ID = 297536, MARK = 0x5e7a1 };

static const char *prefix = "";

__attribute__((format(printf, 1, 2))) static char *text(const char *format, ...) {
  char *result;
  va_list values;
  va_start(values, format);
  if (vasprintf(&result, format, values) < 0) abort();
  va_end(values);
  return result;
}

#define say(key, ...) dprintf(1, "%s%s=%s\n", prefix, key, text(__VA_ARGS__))

static const char *failure(void) { return strerrorname_np(errno); }

static const char *outcome(pid_t child) {
  int status;
  if (child < 0 || waitpid(child, &status, 0) < 0) return failure();
  if (WIFSIGNALED(status)) return text("SIG%s", sigabbrev_np(WTERMSIG(status)));
  return WEXITSTATUS(status) == 0 ? "yes" : WEXITSTATUS(status) == EDOM ? "no" : strerrorname_np(WEXITSTATUS(status));
}

// The beginning of a file, until the next call; NULL when it cannot be read.
static char *contents(const char *path) {
  static char buffer[1 << 16];
  int file = open(path, O_RDONLY | O_NONBLOCK);
  if (file < 0) return NULL;
  ssize_t size = 0, more;
  while ((more = read(file, buffer + size, sizeof buffer - 1 - size)) > 0) size += more;
  close(file);
  buffer[size] = 0;
  return more < 0 && size == 0 ? NULL : buffer;
}

// A text with single spaces, and "|" between its lines.
static const char *oneLine(const char *source) {
  if (!source) return failure();
  char *result = strdup(source), *end = result;
  for (; *source; source++) {
    char next = *source == '\n' ? '|' : *source == '\t' ? ' ' : *source;
    if (next != ' ' || (end > result && end[-1] != ' ' && end[-1] != '|')) *end++ = next;
  }
  while (end > result && (end[-1] == '|' || end[-1] == ' ')) end--;
  *end = 0;
  return result;
}

static int put(const char *path, const char *value) {
  int file = open(path, O_WRONLY);
  return file >= 0 && write(file, value, strlen(value)) >= 0;
}

static const char *statusField(const char *name) {
  char *line = strstr(contents("/proc/self/status"), text("\n%s:", name));
  return line ? oneLine(strndup(line + strlen(name) + 2, strcspn(line + 1, "\n") - strlen(name) - 1)) : "?";
}

static const char *linkOf(const char *path) {
  char target[4096];
  ssize_t size = readlink(path, target, sizeof target);
  return size < 0 ? failure() : strndup(target, size);
}

static const char *names(const char *path) {
  struct dirent **entries;
  int count = scandir(path, &entries, NULL, alphasort);
  if (count < 0) return failure();
  char *result = "";
  for (int index = 0; index < count; index++) {
    const char *name = entries[index]->d_name;
    if (strcmp(name, ".") && strcmp(name, "..")) result = text("%s %s", result, name);
  }
  return oneLine(result);
}

static const char *kindOf(mode_t mode) {
  return S_ISDIR(mode) ? "directory" : S_ISREG(mode) ? "file" : S_ISCHR(mode) ? "device" : S_ISFIFO(mode) ? "pipe" : "socket";
}

static int become(uid_t id) { return !setgroups(1, &id) && !setgid(id) && !setuid(id); }

static int reopens(const char *path) { return open(path, O_WRONLY | O_APPEND | O_NOCTTY) >= 0; }

// Processes

static void process(void) {
  EACH(field, "Uid Gid Groups Umask CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs Seccomp SigBlk SigIgn")
    say(text("process.%s", field), "%s", statusField(field));
  say("process.directory", "%s", linkOf("/proc/self/cwd"));
  say("process.program", "%s", linkOf("/proc/self/exe"));
  say("process.descriptors", "%s", names("/proc/self/fd"));
  say("process.oom_score_adj", "%s", oneLine(contents("/proc/self/oom_score_adj")));
  say("process.flags", "personality %d, dumpable %d, securebits %d, subreaper %d", personality(0xffffffff),
      prctl(PR_GET_DUMPABLE), prctl(PR_GET_SECUREBITS), ({ int is = 0; prctl(PR_GET_CHILD_SUBREAPER, &is); is; }));
  say("process.nice", "%d", getpriority(PRIO_PROCESS, 0));
  const char *limits[] = {"cpu", "fsize", "data", "stack", "core", "rss", "nproc", "nofile", "memlock", "as", "locks",
                          "sigpending", "msgqueue", "nice", "rtprio", "rttime"};
  for (unsigned resource = 0; resource < COUNT(limits); resource++) {
    struct rlimit limit;
    getrlimit(resource, &limit);
    // runc leaves it to chance whether a command keeps a soft limit of open files that is below the hard one.
    if (*prefix && resource == RLIMIT_NOFILE) limit.rlim_cur = limit.rlim_max;
    say(text("ulimit.%s", limits[resource]), "%ld:%ld", (long)limit.rlim_cur, (long)limit.rlim_max);
  }
  for (char **line = environ; *line; line++)
    say(text("env.%.*s", (int)strcspn(*line, "="), *line), "%s", oneLine(strchr(*line, '=') + 1));
  struct utsname system;
  uname(&system);
  say("process.hostname", "%s", system.nodename);
  // Cron jobs log this way, and find the container's variables.
  ATTEMPT("process.writes to the output of PID 1", !access("/proc/1/fd/1", W_OK));
  ATTEMPT("process.reads the variables of PID 1", contents("/proc/1/environ") != NULL);
  ATTEMPT("process.signals PID 1", !kill(1, 0));
}

static int terminalWorks(void) {
  int master = posix_openpt(O_RDWR | O_NOCTTY);
  return master >= 0 && !grantpt(master) && !unlockpt(master) && open(ptsname(master), O_RDWR | O_NOCTTY) >= 0;
}

// Starts a child that waits until the caller ends.
static pid_t sleeper(uid_t id) {
  int ends[2];
  if (pipe(ends)) return -1;
  pid_t child = fork();
  if (child == 0) {
    if (id != getuid()) become(id);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(ends[1]);
    for (;;) pause();
  }
  close(ends[1]);
  return read(ends[0], ends, 1) ? -1 : child;
}

static int ends(pid_t child) { return child > 0 && !kill(child, SIGKILL) && waitpid(child, NULL, 0) == child; }

static void rightsOf(const char *key, const char *program) {
  pid_t child = fork();
  if (child == 0) {
    if (getuid() == 0) become(SMALL_ID);
    execl(program, program, "rights", key, NULL);
    say(key, "%s", failure());
    _exit(0);
  }
  outcome(child);
}

static void task(int count, char **arguments) {
  char *words = "";
  for (int index = 0; index < count; index++) words = text("%s %s", words, arguments[index]);
  say("task.arguments", "%s", oneLine(words));
  say("task.position", "%s, %s", getpid() == 1 ? "first" : getppid() == 1 ? "child of the first" : "among others",
      getpgrp() == getpid() ? "leads its group" : "leads no group");
  say("task.session", "%s", getsid(0) == getpid() ? "its own" : "another's");
  say("task.uid_map", "%s", strstr(oneLine(contents("/proc/self/uid_map")), "0 0 4294967295") ? "the host's" : "mapped");
  for (int number = 0; number < 3; number++) {
    struct stat status;
    fstat(number, &status);
    say(text("stream.%d", number), "%s%s", kindOf(status.st_mode), isatty(number) ? ", terminal" : "");
  }
  struct pollfd input = {0, POLLIN, 0};
  say("stream.input", "%s", poll(&input, 1, 0) ? "ends" : "waits");
  say("stream.blocking", "%d%d%d", !(fcntl(0, F_GETFL) & O_NONBLOCK), !(fcntl(1, F_GETFL) & O_NONBLOCK),
      !(fcntl(2, F_GETFL) & O_NONBLOCK));
  ATTEMPT("stream.controlling terminal", open("/dev/tty", O_RDWR) >= 0);
  ATTEMPT("stream.foreground", tcgetpgrp(1) == getpgrp());
  ATTEMPT("stream.open", reopens("/dev/stdout") && reopens("/dev/stderr") && open("/dev/stdin", O_RDONLY | O_NONBLOCK) >= 0);
  ATTEMPT("stream.open as another user", become(SMALL_ID) && reopens("/dev/stderr"));
  ATTEMPT("stream.chown", !chown("/dev/stderr", getuid(), getgid()));
  ATTEMPT("stream.chown input", !chown("/dev/stdin", getuid(), -1));
  ATTEMPT("can.open a terminal", terminalWorks());
  ATTEMPT("can.open a terminal as another user", become(SMALL_ID) && terminalWorks());
  ATTEMPT("can.become a user", become(SMALL_ID));
  ATTEMPT("can.become a large user", become(LARGE_ID));
  ATTEMPT("can.keep capabilities", !prctl(PR_SET_KEEPCAPS, 1) && !prctl(PR_CAPBSET_DROP, CAP_MKNOD));
  rightsOf("can.run a set-user-id file", "/bin/setuid");
  rightsOf("can.run a file with capabilities", "/bin/capable");
  ATTEMPT("can.kill another user", ends(sleeper(SMALL_ID)));
  ATTEMPT("can.inspect another user", ({
            pid_t other = sleeper(SMALL_ID);
            int reads = contents(text("/proc/%d/environ", other)) != NULL;
            (ends(other), reads);
          }));
  ATTEMPT("can.trace a child", ({
            pid_t other = sleeper(getuid());
            int traces = !ptrace(PTRACE_SEIZE, other, 0, 0);
            (ends(other), traces);
          }));
  ATTEMPT("can.lower its priority", !setpriority(PRIO_PROCESS, getpid(), 19));
  ATTEMPT("can.raise its priority", !setpriority(PRIO_PROCESS, 0, -20));
  ATTEMPT("can.set its affinity", ({
            cpu_set_t set;
            !sched_getaffinity(0, sizeof set, &set) && !sched_setaffinity(getpid(), sizeof set, &set);
          }));
  ATTEMPT("can.raise its soft limit", ({
            struct rlimit limit;
            !getrlimit(RLIMIT_NOFILE, &limit) && (limit.rlim_cur = limit.rlim_max, !prlimit(getpid(), RLIMIT_NOFILE, &limit, NULL));
          }));
  ATTEMPT("can.raise its OOM score", put("/proc/self/oom_score_adj", "900"));
  ATTEMPT("can.name itself", put("/proc/self/comm", "worker"));
  ATTEMPT("can.set its core filter", put("/proc/self/coredump_filter", "0x33"));
  ATTEMPT("can.lock a page", !mlock(malloc(4096), 4096));
  ATTEMPT("can.lock beyond the limit", !setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){4096, 4096}) && !mlock(malloc(1 << 16), 1 << 16));
  ATTEMPT("can.chroot", !chroot("/bin"));
  ATTEMPT("can.set the host name", ({
            struct utsname system;
            !uname(&system) && !sethostname(system.nodename, strlen(system.nodename));
          }));
  ATTEMPT("can.make a network namespace", !unshare(CLONE_NEWNET));
  ATTEMPT("can.make a user namespace", !unshare(CLONE_NEWUSER) && !unshare(CLONE_NEWNET | CLONE_NEWPID));
  ATTEMPT("can.mount", !unshare(CLONE_NEWNS) && !mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) &&
                           !mount("none", "/bin", "tmpfs", 0, NULL));
  ATTEMPT("can.share memory", ({
            int id = shmget(IPC_PRIVATE, 1 << 20, 0600);
            id >= 0 && shmat(id, NULL, 0) != (void *)-1 && !shmctl(id, IPC_RMID, NULL);
          }));
  ATTEMPT("can.see the node's shared memory", shmget(MARK, 0, 0) >= 0 && !access("/dev/shm/node", F_OK));
  ATTEMPT("can.open a message queue", ({
            char *name = text("/%s", getenv("NOMAD_ALLOC_ID"));
            mq_open(name, O_CREAT | O_RDWR, 0600, NULL) >= 0 && !access(text("/dev/mqueue%s", name), F_OK) && !mq_unlink(name);
          }));
  ATTEMPT("can.watch files", inotify_add_watch(inotify_init(), "/etc", IN_MODIFY) >= 0);
  ATTEMPT("can.write a kernel setting", open("/proc/sys/kernel/msgmnb", O_WRONLY) >= 0);
}

// System calls

// Has the call at which a traced process is stopped fail with ECANCELED.
static int cancels(pid_t child) {
  struct user_regs_struct registers;
  struct iovec all = {&registers, sizeof registers};
  if (ptrace(PTRACE_GETREGSET, child, NT_PRSTATUS, &all)) return 0;
#ifdef __x86_64__
  registers.orig_rax = -1, registers.rax = -ECANCELED;
#else
  registers.regs[0] = -ECANCELED;
  if (ptrace(PTRACE_SETREGSET, child, NT_ARM_SYSTEM_CALL, &(struct iovec){&(int){-1}, sizeof(int)})) return 0;
#endif
  return !ptrace(PTRACE_SETREGSET, child, NT_PRSTATUS, &all);
}

// What the container's filter answers to a call. A second filter stops marked calls that the first lets pass, and the parent,
// which traces them, has the kernel run none of them.
static void filter(void) {
  static const struct {
    const char *name;
    long number, first, second, third;
  } calls[] = {
#if __has_include("calls.h")
#include "calls.h"
#endif
      {"socket(AF_INET)", SYS_socket, AF_INET, 0, 0},
      {"clone(CLONE_NEWUSER)", SYS_clone, CLONE_NEWUSER, 0, 0},
      {"ioctl(TIOCSTI)", SYS_ioctl, 0, TIOCSTI, 0},
      {"ioctl(TIOCSETD)", SYS_ioctl, 0, TIOCSETD, 0},
      {"personality(PER_LINUX32)", SYS_personality, PER_LINUX32, 0, 0},
      {"personality(ADDR_NO_RANDOMIZE)", SYS_personality, ADDR_NO_RANDOMIZE, 0, 0},
      {"socket(AF_INET6)", SYS_socket, AF_INET6, 0, 0},
      {"socket(NETLINK_AUDIT)", SYS_socket, AF_NETLINK, 0, NETLINK_AUDIT},
      {"socket(AF_PACKET)", SYS_socket, AF_PACKET, 0, 0},
      {"socket(AF_KEY)", SYS_socket, AF_KEY, 0, 0},
      {"socket(AF_CAN)", SYS_socket, AF_CAN, 0, 0},
      {"socket(AF_BLUETOOTH)", SYS_socket, AF_BLUETOOTH, 0, 0},
      {"socket(AF_ALG)", SYS_socket, AF_ALG, 0, 0},
      {"socket(AF_VSOCK)", SYS_socket, AF_VSOCK, 0, 0},
      {"socket(AF_XDP)", SYS_socket, AF_XDP, 0, 0},
  };
  struct sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[5])),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, MARK, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRACE),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {COUNT(code), code};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  pid_t child = fork();
  if (child == 0) {
    if (ptrace(PTRACE_TRACEME, 0, 0, 0) || raise(SIGSTOP) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0L, 0L, 0L)) _exit(1);
    for (unsigned index = 0; index < COUNT(calls); index++) {
      syscall(calls[index].number, calls[index].first, calls[index].second, calls[index].third, 0L, 0L, (long)MARK);
      int error = errno;
      // The mark must not stay in its register.
      syscall(SYS_getpid, 0L, 0L, 0L, 0L, 0L, 0L);
      if (error != ECANCELED) say(text("call.%s", calls[index].name), "refused");
    }
    _exit(0);
  }
  int status = -1;
  while (waitpid(child, &status, 0) == child && WIFSTOPPED(status)) {
    int is_ready = WSTOPSIG(status) == SIGSTOP ? !ptrace(PTRACE_SETOPTIONS, child, 0, PTRACE_O_TRACESECCOMP | PTRACE_O_EXITKILL)
                                               : status >> 16 == PTRACE_EVENT_SECCOMP && cancels(child);
    if (!is_ready || ptrace(PTRACE_CONT, child, 0, 0)) kill(child, SIGKILL);
  }
  if (status) _exit(EDOM);
  // A process can have only one listener.
  _exit(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program, 0L, 0L, 0L) < 0 ? errno : 0);
}

// Files

static void describe(const char *path) {
  struct stat status;
  char *key = text("file.%s", path);
  if (lstat(path, &status)) return;
  if (S_ISLNK(status.st_mode)) say(key, "link to %s", linkOf(path));
  else say(key, "%s %o %u:%u", kindOf(status.st_mode), status.st_mode & 07777, status.st_uid, status.st_gid);
}

static int listens(const char *path) {
  struct sockaddr_un address = {AF_UNIX, ""};
  strcpy(address.sun_path, path);
  return !bind(socket(AF_UNIX, SOCK_STREAM, 0), (struct sockaddr *)&address, sizeof address);
}

static void directory(const char *path) {
  struct statfs system;
  if (chdir(path) || statfs(".", &system)) return;
#define KEY(what) text("in.%s %s", path, what)
  say(KEY("flags"), "%s%s%s", system.f_flags & ST_RDONLY ? "ro" : "rw", system.f_flags & ST_NOSUID ? ",nosuid" : "",
      system.f_flags & ST_NOEXEC ? ",noexec" : "");
  say(KEY("type"), "%lx", (long)system.f_type);
  if (system.f_type == 0x01021994) say(KEY("size"), "%ld", (long)(system.f_blocks * system.f_bsize >> 20));
  // Some of the directories are shared between jobs.
  char *name = text("probe-%.8s", getenv("NOMAD_ALLOC_ID"));
  ATTEMPT(KEY("create"), creat(name, 0644) >= 0);
  if (access(name, F_OK)) return;
  char *other = text("%s.2", name);
  ATTEMPT(KEY("links, locks and sockets"), !link(name, other) && !unlink(other) && !symlink(name, other) && !unlink(other) &&
                                               !mkfifo(other, 0600) && !unlink(other) && listens(other) && !unlink(other) &&
                                               !flock(open(name, O_RDWR), LOCK_EX) && !chmod(name, 06755));
  ATTEMPT(KEY("mknod"), !mknod(other, S_IFCHR | 0666, makedev(1, 3)) && reopens(other));
  unlink(other);
  ATTEMPT(KEY("chown to a large user"), !chown(name, LARGE_ID, LARGE_ID));
  ATTEMPT(KEY("chown"), !chown(name, SMALL_ID, SMALL_ID));
  ATTEMPT(KEY("create as another user"), become(SMALL_ID) && !mkdir(other, 0700) && !rmdir(other));
  // The node looks at the owner of those that stay.
  if (strncmp(path, "/mnt/", 5) && strcmp(path, "/local")) unlink(name);
}

static void files(void) {
  char *start = get_current_dir_name();
  EACH(parent, "/ /etc/ /dev/ /run/ /alloc/ /local/ /secrets/ /data/ /owned/ /mnt/ /mnt/a/ /mnt/b/ /mnt/a/below/") {
    if (access(parent, R_OK)) continue;
    EACH(name, names(parent))
      if (strncmp(name, "probe-", 6)) describe(text("%s%s", parent, name));
  }
  EACH(path, "/ /site /site/new /dev/pts/ptmx") describe(path);
  EACH(path, "/etc/hosts /etc/hostname /etc/resolv.conf /secrets/key /local/private /owned/large /data/seed /mnt/b/seed /app/secrets/key")
    say(text("text.%s", path), "%s", oneLine(contents(path)));
  EACH(path, "/etc/hosts /etc/hostname /etc/resolv.conf /secrets/key /local/private /etc/key") {
    ATTEMPT(text("can.append to %s", path), reopens(path));
    ATTEMPT(text("can.chown %s", path), !chown(path, 0, 0));
  }
  EACH(path, "/dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/extra")
    ATTEMPT(text("can.open %s", path), open(path, O_RDWR) >= 0);
  ATTEMPT("can.touch /dev/null", !utimensat(AT_FDCWD, "/dev/null", NULL, 0));
  ATTEMPT("can.chmod /dev/null", !chmod("/dev/null", 0666) && !chown("/dev/null", 0, 0));
  ATTEMPT("can.chmod /dev/extra", !chmod("/dev/extra", 0666));
  ATTEMPT("can.replace /dev/random", !unlink("/dev/random") && !symlink("urandom", "/dev/random"));
  ATTEMPT("can.chown -R /alloc", !chown("/alloc/data", -1, 0) && !chown("/alloc/logs", -1, 0));
  ATTEMPT("can.change a file of the image", !chown("/owned/small", 0, 0) && reopens("/owned/small") && !unlink("/owned/small"));
  ATTEMPT("can.change a large user's file", !chown("/owned/large", 0, 0));
  ATTEMPT("can.set file capabilities", ({
            struct vfs_cap_data data = {VFS_CAP_REVISION_2 | VFS_CAP_FLAGS_EFFECTIVE, {{1 << CAP_NET_BIND_SERVICE, 0}}};
            !setxattr("/owned/program", "security.capability", &data, sizeof data, 0);
          }));
  EACH(path, "/ /tmp /run /data /dev /dev/shm /local /secrets /alloc /alloc/logs /mnt/a /mnt/b /mnt/c /mnt/a/below")
    directory(path);
  if (start && chdir(start)) say("process.directory", "%s", failure());
  char *table = strdup(contents("/proc/self/mounts")), *points = "";
  for (char *line, point[4096]; (line = strtok_r(table, "\n", &table));)
    if (sscanf(line, "%*s %4095s", point) == 1 && strncmp(point, "/proc/", 6) && strncmp(point, "/sys/", 5))
      points = text("%s %s", points, point);
  EACH(point, points) say(text("mount.%s", point), "yes");
}

// /proc and /sys

// The first line of the first of two files that exists: cgroup v2's and v1's.
static const char *cgroup(const char *second, const char *first) {
  char *value = contents(text("/sys/fs/cgroup/%s", second));
  if (!value) value = contents(text("/sys/fs/cgroup/%s", first));
  if (!value) return "?";
  long number = atol(value);
  return number <= 0 || number > 1L << 60 ? "none" : text("%ld", number);
}

// Whether a controller's mount has the process's group as its root, which is how Java, Go and .NET find their limits.
static int findsCgroup(const char *controller) {
  const char *wanted = text(",%s,", controller), *group = NULL;
  int isUnified = !access("/sys/fs/cgroup/cgroup.controllers", F_OK);
  char *lines = strdup(contents("/proc/self/cgroup")), first[4096], second[4096];
  for (char *line; (line = strtok_r(lines, "\n", &lines));)
    if (isUnified ? sscanf(line, "0::%4095s", second) == 1
                  : sscanf(line, "%*d:%4095[^:]:%4095s", first, second) == 2 && strstr(text(",%s,", first), wanted))
      group = strdup(second);
  lines = strdup(contents("/proc/self/mountinfo"));
  for (char *line; group && (line = strtok_r(lines, "\n", &lines));)
    if (strstr(line, " - cgroup") && sscanf(line, "%*s %*s %*s %4095s", first) == 1 && !strcmp(first, group) &&
        (isUnified || strstr(text(",%s,", strrchr(line, ' ') + 1), wanted)))
      return 1;
  return errno = 0;
}

static void kernel(void) {
  EACH(path, getenv("KERNEL_PATHS")) {
    struct stat status;
    char *key = text("kernel.%s", path), byte;
    int file = open(path, O_RDONLY | O_NONBLOCK);
    int shows = file >= 0 && !fstat(file, &status) && (S_ISDIR(status.st_mode) ? *names(path) : read(file, &byte, 1) > 0);
    say(key, "%s", shows ? "shown" : "hidden");
    close(file);
  }
  EACH(name, getenv("KERNEL_SETTINGS")) say(text("sysctl.%s", name), "%s", oneLine(contents(text("/proc/sys/%s", name))));
  EACH(path, "/proc /proc/sys /sys") {
    struct statvfs system;
    say(text("in.%s flags", path), "%s", statvfs(path, &system) ? failure() : system.f_flag & ST_RDONLY ? "ro" : "rw");
  }
  EACH(controller, "cpu cpuacct cpuset memory pids") ATTEMPT(text("cgroup.finds %s", controller), findsCgroup(controller));
  say("cgroup.memory", "%s", cgroup("memory.max", "memory/memory.limit_in_bytes"));
  say("cgroup.reserved memory", "%s", cgroup("memory.low", "memory/memory.soft_limit_in_bytes"));
  say("cgroup.pids", "%s", cgroup("pids.max", "pids/pids.max"));
  const char *quota = cgroup("cpu.max", "cpu/cpu.cfs_quota_us");
  say("cgroup.cpu quota", "%s", atol(quota) ? "some" : quota);
  cpu_set_t set;
  sched_getaffinity(0, sizeof set, &set);
  say("cgroup.processors", "%d", CPU_COUNT(&set));
}

// A child fills the memory, and only the child must die.
static int fillsMemory(void) {
  put("/proc/self/oom_score_adj", "1000");
  for (int megabytes = 0; megabytes < 256; megabytes++)
    mmap(NULL, 1 << 20, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  return 1;
}

// The network

static struct sockaddr_in6 addressOf(const char *host, int port) {
  struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  inet_pton(AF_INET6, strchr(host, ':') ? host : text("::ffff:%s", host), &address.sin6_addr);
  return address;
}

static const char *nameOf(const struct sockaddr_in6 *address) {
  char name[INET6_ADDRSTRLEN];
  inet_ntop(AF_INET6, &address->sin6_addr, name, sizeof name);
  return strdup(name + (IN6_IS_ADDR_V4MAPPED(&address->sin6_addr) ? 7 : 0));
}

// Jobs on the host's network run side by side, so they share their fixed ports.
static int bound(int type, const char *host, int port) {
  int file = socket(AF_INET6, type, 0);
  struct sockaddr_in6 address = addressOf(host, port);
  setsockopt(file, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  return bind(file, (struct sockaddr *)&address, sizeof address) ? -1 : file;
}

static int sets(int level, int option, int value) {
  return !setsockopt(socket(AF_INET, SOCK_STREAM, 0), level, option, &value, sizeof value);
}

static int connected(const char *host, int port) {
  int file = socket(AF_INET6, SOCK_STREAM, 0);
  struct sockaddr_in6 address = addressOf(host, port);
  setsockopt(file, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){10, 0}, sizeof(struct timeval));
  return connect(file, (struct sockaddr *)&address, sizeof address) ? -1 : file;
}

// The node's and the outside host's servers answer with who they see.
static void ask(const char *key, int file) {
  char answer[100] = "";
  say(key, "%s", file >= 0 && read(file, answer, sizeof answer - 1) > 0 ? answer : "no");
  close(file);
}

static int local(const char *path, int isAbstract) {
  struct sockaddr_un address = {AF_UNIX, ""};
  strcpy(address.sun_path + isAbstract, path);
  int file = socket(AF_UNIX, SOCK_STREAM, 0);
  return connect(file, (struct sockaddr *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(path)) ? -1 : file;
}

static void network(void) {
  char *interfaces = "";
  EACH(name, "lo eth0 eth1")
    if (if_nametoindex(name)) interfaces = text("%s %s/%s", interfaces, name, oneLine(contents(text("/sys/class/net/%s/mtu", name))));
  say("network.interfaces", "%s", oneLine(interfaces));
  struct sockaddr_in6 own = addressOf(OUTSIDE, ECHO_PORT);
  int routed = socket(AF_INET6, SOCK_DGRAM, 0);
  int hasRoute = !connect(routed, (struct sockaddr *)&own, sizeof own) &&
                 !getsockname(routed, (struct sockaddr *)&own, &(socklen_t){sizeof own});
  say("network.address", "%s", hasRoute ? nameOf(&own) : "none");
  ask("reach.outside", connected(OUTSIDE, ECHO_PORT));
  ask("reach.outside by IPv6", connected("fd99::2", ECHO_PORT));
  ask("reach.the node", connected(NODE, ECHO_PORT));
  ask("reach.the node's loopback", connected("127.0.0.1", ECHO_PORT));
  ask("reach.the node's abstract socket", local("node", 1));
  ask("reach.a mounted socket", local("/run/node.sock", 0));
  ATTEMPT("can.bind port 80", bound(SOCK_STREAM, "0.0.0.0", 80) >= 0);
  ATTEMPT("can.bind port 80 as another user", become(SMALL_ID) && bound(SOCK_STREAM, "0.0.0.0", 80) >= 0);
  ATTEMPT("can.bind port 53", bound(SOCK_STREAM, "0.0.0.0", 53) >= 0 && bound(SOCK_DGRAM, "0.0.0.0", 53) >= 0);
  ATTEMPT("can.bind ::1", bound(SOCK_STREAM, "::1", 0) >= 0);
  ATTEMPT("can.open a ping socket", socket(AF_INET, SOCK_DGRAM, IPPROTO_ICMP) >= 0);
  ATTEMPT("can.open a raw socket", socket(AF_INET, SOCK_RAW, IPPROTO_ICMP) >= 0);
  ATTEMPT("can.open a packet socket", socket(AF_PACKET, SOCK_RAW, 0) >= 0);
  ATTEMPT("can.set IP_TRANSPARENT", sets(IPPROTO_IP, IP_TRANSPARENT, 1));
  ATTEMPT("can.set SO_RCVBUFFORCE", sets(SOL_SOCKET, SO_RCVBUFFORCE, 1 << 20));
  ATTEMPT("can.configure an interface", ({
            struct ifreq request = {.ifr_name = "lo"};
            !ioctl(routed, SIOCGIFTXQLEN, &request) && !ioctl(routed, SIOCSIFTXQLEN, &request);
          }));
}

// Answers connections with the caller's address, and notes datagrams and signals.
static int serve(void) {
  sigset_t handled;
  sigemptyset(&handled);
  for (int *signal = (int[]){SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, 0}; *signal; signal++) sigaddset(&handled, *signal);
  sigprocmask(SIG_BLOCK, &handled, NULL);
  int port = atoi(getenv("NOMAD_PORT_http") ?: "8080");
  struct pollfd waiting[] = {{bound(SOCK_DGRAM, "::", port), POLLIN, 0}, {bound(SOCK_STREAM, "::", port), POLLIN, 0},
                             {signalfd(-1, &handled, 0), POLLIN, 0}};
  say("network.listens", "%s", waiting[1].fd >= 0 && !listen(waiting[1].fd, 16) ? "yes" : failure());
  ATTEMPT("reach.its own published port",
          connected(getenv("NOMAD_HOST_IP_http") ?: NODE, atoi(getenv("NOMAD_HOST_PORT_http") ?: "1")) >= 0 || (errno = 0));
  dprintf(1, "ready\n");
  while (poll(waiting, COUNT(waiting), -1) > 0) {
    struct sockaddr_in6 peer;
    struct signalfd_siginfo signal;
    char path[100] = "";
    if (waiting[0].revents) {
      recvfrom(waiting[0].fd, path, sizeof path - 1, 0, (struct sockaddr *)&peer, &(socklen_t){sizeof peer});
      say(text("udp.%s", path), "%s", nameOf(&peer));
    } else if (waiting[1].revents) {
      int caller = accept(waiting[1].fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer});
      send(caller, nameOf(&peer), strlen(nameOf(&peer)), MSG_NOSIGNAL);
      close(caller);
    } else if (read(waiting[2].fd, &signal, sizeof signal) > 0 && signal.ssi_signo == SIGHUP) {
      ATTEMPT("memory.a child fills it", fillsMemory());
      dprintf(1, "survived\n");
    } else {
      // Nomad's log collector can miss the last lines, so the status names the signal.
      return 100 + signal.ssi_signo;
    }
  }
  return 1;
}

int main(int count, char **arguments) {
  const char *mode = count > 1 ? arguments[1] : "";
  if (!strcmp(mode, "rights")) return say(arguments[2], "user %u, %s", geteuid(), statusField("CapEff")) < 0;
  if (!strcmp(mode, "pause")) return signal(SIGTERM, _exit), pause();
  if (!strcmp(mode, "exec")) return prefix = "exec.", process(), say("ends", "yes") < 0;
  process();
  task(count, arguments);
  ATTEMPT("filter.answers", (filter(), 0));
  files();
  kernel();
  network();
  return serve();
}
