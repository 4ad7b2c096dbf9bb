// The in-task init: PID 1 of a task's pid namespace. It starts the task, hands signals on to it, reaps orphans, leaves
// the task's wait status in a file that outlives every supervisor, and ends with the task's status when its last output
// has been read.
//
// Without arguments the same program is a keeper: the parent of a task that has no init, outside of the task. It only leaves
// the task's wait status in that file, and stays for the last output.
//
// Without a status file it is the init of a container, which has a keeper. Images log to /proc/1/fd/1 and read
// /proc/1/environ, so that init lets the task look into it, once it holds nothing that the task does not have.
//
// With a pid as its only argument it is the init of a container under gVisor. That pid is gVisor's kernel, which runs already.
//
// A Landlock domain can only be inherited, and no process can trace one in another domain. So the init of a task with Landlock
// also starts the commands of `alloc exec`. In the host's pid namespace that is all it does, beside the task.
//
// It is freestanding: no libc, no static data, no call out of its section, so that serai_init_image can wrap the bytes
// between the section's bounds into an ELF file. Everything it needs comes on the stack: argv is
// { "serai-init", path, argv of the task… }; descriptors 3, 4 and 6 are described in the header.
#include "serai_init.h"

#include <asm/unistd.h>
#include <elf.h>
#include <errno.h>
#include <sys/mman.h>
#include <sys/socket.h>

#define HERE \
  __attribute__((section("serai_init"), used, noinline, no_stack_protector, no_sanitize("all"), \
                 no_profile_instrument_function, no_instrument_function))
#define INLINE static inline __attribute__((always_inline, no_stack_protector))

#if defined(__x86_64__)
__asm__(
  ".pushsection serai_init,\"ax\",@progbits\n"
  ".globl serai_init_entry\n.hidden serai_init_entry\n.type serai_init_entry,@function\n"
  "serai_init_entry:\n"
  "  xor %ebp, %ebp\n"
  "  mov %rsp, %rdi\n"
  "  and $-16, %rsp\n"
  "  call serai_init_main\n"
  "  ud2\n"
  ".popsection\n");

static HERE long call6(long n, long a, long b, long c, long d, long e) {
  long result;
  register long r10 __asm__("r10") = d;
  register long r8 __asm__("r8") = e;
  register long r9 __asm__("r9") = 0;
  __asm__ volatile("syscall"
                   : "=a"(result)
                   : "a"(n), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                   : "rcx", "r11", "memory");
  return result;
}
#define MACHINE EM_X86_64
// Leaves this stack for good.
#define ATTEND(child, takesCommands) \
  do { \
    __asm__ volatile("mov %0, %%rsp\n  call serai_init_attend" \
                     : : "r"((long)STACK_END), "D"(child), "S"(takesCommands) : "memory"); \
    __builtin_unreachable(); \
  } while (0)
#define PAGE 0x1000
// The last address that a process can have, and one more, with four levels of page tables.
#define MEMORY_END 0x7ffffffff000l
#elif defined(__aarch64__)
__asm__(
  ".pushsection serai_init,\"ax\",@progbits\n"
  ".balign 4\n.globl serai_init_entry\n.hidden serai_init_entry\n.type serai_init_entry,@function\n"
  "serai_init_entry:\n"
  "  mov x29, #0\n"
  "  mov x0, sp\n"
  "  bl serai_init_main\n"
  "  brk #0\n"
  ".popsection\n");

static HERE long call6(long n, long a, long b, long c, long d, long e) {
  register long x8 __asm__("x8") = n;
  register long x0 __asm__("x0") = a;
  register long x1 __asm__("x1") = b;
  register long x2 __asm__("x2") = c;
  register long x3 __asm__("x3") = d;
  register long x4 __asm__("x4") = e;
  register long x5 __asm__("x5") = 0;
  __asm__ volatile("svc #0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
  return x0;
}
#define MACHINE EM_AARCH64
#define ATTEND(child, takesCommands) \
  do { \
    register long x0 __asm__("x0") = child; \
    register long x1 __asm__("x1") = takesCommands; \
    __asm__ volatile("mov sp, %0\n  bl serai_init_attend" : : "r"((long)STACK_END), "r"(x0), "r"(x1) : "memory"); \
    __builtin_unreachable(); \
  } while (0)
// The largest page size that a kernel can be built with.
#define PAGE 0x10000
// With fewer than 48 address bits munmap refuses this, and the first stack merely stays mapped.
#define MEMORY_END 0x1000000000000l
#else
#error "the in-task init needs its entry point and system call sequence for this processor"
#endif

#define SIG_SETMASK_ 2
#define SIGCHLD_ 17
#define SIGKILL_ 9
#define CLONE_PARENT_ 0x8000
#define WNOHANG_ 1
#define WEXITED_ 4
#define WNOWAIT_ 0x1000000
#define P_PIDFD_ 3
#define CLD_EXITED_ 1
#define CLD_DUMPED_ 3
#define F_SETFD_ 2
#define F_SETFL_ 4
#define F_SETOWN_ 8
#define F_SETSIG_ 10
#define O_NONBLOCK_ 04000
#define O_ASYNC_ 020000
#define TIOCSCTTY_ 0x540E
#define PR_SET_PDEATHSIG_ 1
#define O_CLOEXEC_ 02000000
#define TIOCSPGRP_ 0x5410
#define FIONREAD_ 0x541B
#define PR_SET_DUMPABLE_ 4
#define PR_SET_NAME_ 15

// Where the image lies: its code, at least a page that stays free, and the stack on which it spends its life.
enum { CODE = 0x10000, STACK = CODE + 4 * PAGE, STACK_END = STACK + PAGE };

// In the place of the task's pid, for an init that is not its parent.
#define NO_CHILD (-1l)

struct report {
  unsigned char kind, step;
  unsigned short reserved;
  int error;
  char object[256];
};

INLINE void write_status(int status) {
  int record[2];
  ((volatile int *)record)[0] = SERAI_INIT_MAGIC;
  ((volatile int *)record)[1] = status;
  call6(__NR_pwrite64, SERAI_INIT_STATUS_FD, (long)record, 8, 0, 0);
}

static HERE _Noreturn void leave(long code) {
  call6(__NR_exit_group, code, 0, 0, 0, 0);
  __builtin_unreachable();
}

// Tells the supervisor why a program could not be started. `result` is -errno, and `path` may be null.
static HERE void report_failure(long socket, long result, const char *path) {
  struct report report;
  report.kind = 0;
  report.step = SERAI_INIT_STEP_EXECUTE;
  report.reserved = 0;
  report.error = (int)-result;

  long length = 0;
  for (; path && length < 255 && path[length]; length++) ((volatile char *)report.object)[length] = path[length];
  call6(__NR_write, socket, (long)&report, 8 + length, 0, 0);
}

// Becomes a program. `line` is its path, followed by its argv.
static HERE _Noreturn void execute(char **line, char **environment, long reportSocket) {
  unsigned long none = 0;
  call6(__NR_rt_sigprocmask, SIG_SETMASK_, (long)&none, 0, 8, 0);
  report_failure(reportSocket, call6(__NR_execve, (long)line[0], (long)(line + 1), (long)environment, 0, 0), line[0]);
  leave(127);
}

// Commands. The system calls that they need are listed in Isolation's InitCommands.

enum { CONNECTION_FD = 3 };
// The descriptors of a request, after the three streams.
enum { PASSED_DIRECTORY = 3, PASSED_FILE, PASSED_COUNT };

// A struct cmsghdr with its data.
struct passed {
  size_t length;
  int level, type;
  int numbers[PASSED_COUNT];
};

// Has a socket raise SIGCHLD when something arrives, so that one wait serves children and sockets.
static HERE void signal_on_input(long socket) {
  call6(__NR_fcntl, socket, F_SETOWN_, call6(__NR_getpid, 0, 0, 0, 0, 0), 0, 0);
  call6(__NR_fcntl, socket, F_SETSIG_, SIGCHLD_, 0, 0);
  call6(__NR_fcntl, socket, F_SETFL_, O_ASYNC_ | O_NONBLOCK_, 0, 0);
}

// In the processes of a command: passes on the result of a call, unless it is an error.
static HERE long require(long result) {
  if (result >= 0) return result;
  report_failure(CONNECTION_FD, result, 0);
  leave(127);
}

static HERE void receive_request(struct serai_command_request *request, struct passed *passed) {
  volatile struct iovec part;
  part.iov_base = request;
  part.iov_len = sizeof *request;

  volatile struct msghdr message;
  message.msg_name = 0;
  message.msg_namelen = 0;
  message.msg_iov = (struct iovec *)&part;
  message.msg_iovlen = 1;
  message.msg_control = passed;
  message.msg_controllen = sizeof *passed;

  passed->length = 0;
  if (require(call6(__NR_recvmsg, CONNECTION_FD, (long)&message, MSG_CMSG_CLOEXEC, 0, 0)) != sizeof *request) leave(127);
  if (passed->length != CMSG_LEN(sizeof passed->numbers)) require(-EMFILE);
}

// Turns a list of offsets into one of pointers. Returns what follows its closing 0.
static HERE long *relocate(long *list, long base) {
  for (; *list; list++) *list += base;
  return list + 1;
}

static HERE _Noreturn void become_command(const struct serai_command_request *request, const int *passed) {
  // Without its parent nobody could stop it or tell its status.
  call6(__NR_prctl, PR_SET_PDEATHSIG_, SIGKILL_, 0, 0, 0);
  require(call6(__NR_setsid, 0, 0, 0, 0, 0));
  for (long number = 0; number < 3; number++) require(call6(__NR_dup3, passed[number], number, 0, 0, 0));
  if (request->has_terminal) require(call6(__NR_ioctl, 0, TIOCSCTTY_, 0, 0, 0));
  require(call6(__NR_fchdir, passed[PASSED_DIRECTORY], 0, 0, 0, 0));

  long size = (long)request->file_size;
  long file = require(call6(__NR_mmap, 0, size, PROT_READ | PROT_WRITE, MAP_PRIVATE, passed[PASSED_FILE]));
  long *environment = relocate((long *)file, file);
  relocate(environment, file);
  execute((char **)file, (char **)environment, CONNECTION_FD);
}

// Returns a command's wait status. Kills it and its process group if the supervisor hangs up first.
static HERE int await_command(long command) {
  unsigned long all = ~0ul;
  int status = 0;
  char byte;

  signal_on_input(CONNECTION_FD);
  while (require(call6(__NR_wait4, command, (long)&status, WNOHANG_, 0, 0)) == 0) {
    if (call6(__NR_read, CONNECTION_FD, (long)&byte, 1, 0, 0) != -EAGAIN) {
      call6(__NR_kill, command, SIGKILL_, 0, 0, 0);
      call6(__NR_kill, -command, SIGKILL_, 0, 0, 0);
    }
    call6(__NR_rt_sigtimedwait, (long)&all, 0, 0, 8, 0);
  }
  return status;
}

// The parent of one command. It is a copy of the init, so no request can block or crash the init itself.
static HERE _Noreturn void serve_command(long connection) {
  // This closes the log pipes and the status file, and keeps the passed descriptors off the streams' numbers.
  for (long number = 0; number <= CONNECTION_FD; number++) {
    if (number != connection && call6(__NR_dup3, connection, number, O_CLOEXEC_, 0, 0) < 0) leave(127);
  }
  call6(__NR_close, SERAI_INIT_COMMANDS_FD, 0, 0, 0, 0);

  struct serai_command_request request;
  struct passed passed;
  receive_request(&request, &passed);

  long command = require(call6(__NR_clone, SIGCHLD_, 0, 0, 0, 0));
  if (command == 0) become_command(&request, passed.numbers);
  for (long index = 0; index < PASSED_COUNT; index++) call6(__NR_close, passed.numbers[index], 0, 0, 0, 0);

  volatile int record[2];
  record[0] = SERAI_INIT_MAGIC;
  record[1] = await_command(command);
  call6(__NR_write, CONNECTION_FD, (long)record, sizeof record, 0, 0);
  leave(0);
}

static HERE void accept_commands(void) {
  for (;;) {
    long connection = call6(__NR_accept4, SERAI_INIT_COMMANDS_FD, 0, 0, O_CLOEXEC_, 0);
    if (connection == -EAGAIN) return;
    if (connection < 0) break;

    long server = call6(__NR_clone, SIGCHLD_, 0, 0, 0, 0);
    if (server == 0) serve_command(connection);
    if (server < 0) report_failure(connection, server, 0);
    call6(__NR_close, connection, 0, 0, 0, 0);
  }

  // Nobody must wait for an answer that will not come. The supervisor starts later commands itself.
  call6(__NR_close, SERAI_INIT_COMMANDS_FD, 0, 0, 0, 0);
}

// Returns when the log pipes at `first` and the next number are empty. A pipe forgets its bytes when the last process closes
// it, so while no supervisor runs this one has to stay. A supervisor that cannot empty them kills it.
static HERE void await_reader(long first) {
  unsigned long none = 0;
  volatile long pause[2];
  volatile int unread;
  pause[0] = 0;
  pause[1] = 20000;
  for (long number = first; number < first + 2;) {
    unread = 0;
    call6(__NR_ioctl, number, FIONREAD_, (long)&unread, 0, 0);
    if (unread == 0) {
      number++;
      continue;
    }
    // What the task has left behind must not outlive it, as it would not if the init ended now.
    if (call6(__NR_getpid, 0, 0, 0, 0, 0) == 1) call6(__NR_kill, -1, SIGKILL_, 0, 0, 0);
    call6(__NR_rt_sigtimedwait, (long)&none, 0, (long)pause, 8, 0);
    if (pause[1] < 100000000) pause[1] += pause[1] >> 1;
  }
}

// The task is reaped only after its status is written: whoever finds the task gone finds the status.
INLINE _Noreturn void keep(void) {
  // siginfo_t: si_code is the third number, si_status the seventh.
  volatile int info[32];
  long result;
  do result = call6(__NR_waitid, P_PIDFD_, SERAI_KEEPER_TASK_FD, (long)info, WEXITED_ | WNOWAIT_, 0);
  while (result == -EINTR);
  if (result == 0) {
    int code = info[2], value = info[6];
    write_status(code == CLD_EXITED_ ? (value & 0xff) << 8 : (value & 0x7f) | (code == CLD_DUMPED_ ? 0x80 : 0));
    await_reader(SERAI_KEEPER_OUTPUT_FD);
    call6(__NR_waitid, P_PIDFD_, SERAI_KEEPER_TASK_FD, (long)info, WEXITED_, 0);
  }
  leave(0);
}

// Hands signals on to `child` and reaps, until it has ended. A container's keeper holds its output.
INLINE _Noreturn void attend(long child, int holdsOutput, long takesCommands) {
  unsigned long all = ~0ul;
  if (takesCommands) signal_on_input(SERAI_INIT_COMMANDS_FD);
  for (;;) {
    if (takesCommands) accept_commands();
    long signal = call6(__NR_rt_sigtimedwait, (long)&all, 0, 0, 8, 0);
    if (signal < 0) continue;
    if (signal != SIGCHLD_) {
      if (child != NO_CHILD) call6(__NR_kill, child, signal, 0, 0, 0);
      continue;
    }
    for (;;) {
      int status = 0;
      long pid = call6(__NR_wait4, -1, (long)&status, WNOHANG_, 0, 0);
      if (pid <= 0) break;
      if (pid != child) continue;
      write_status(status);
      if (holdsOutput) await_reader(1);
      int ended = status & 0x7f;
      call6(__NR_exit_group, ended ? 128 + ended : (status >> 8) & 0xff, 0, 0, 0, 0);
    }
  }
}

// Waits for the task, whose process `child` is, on the stack of its own. 0 stands for a keeper's task.
__attribute__((visibility("hidden"))) HERE _Noreturn void serai_init_attend(long child, long takesCommands) {
  // The stack that execve made, with the task's environment in it, and the vDSO: nobody needs them any more, and without them
  // three pages of page tables go too. There are as many of us as tasks.
  call6(__NR_munmap, STACK_END, MEMORY_END - STACK_END, 0, 0, 0);
  if (child == 0) keep();
  attend(child, 1, takesCommands);
}

// Leaves a process that only takes commands, until the task's cgroup is killed. It is the keeper's child, because the task
// may wait for all of its own.
static HERE void stay_beside_task(void) {
  if (call6(__NR_clone, CLONE_PARENT_ | SIGCHLD_, 0, 0, 0, 0) != 0) return;

  call6(__NR_setsid, 0, 0, 0, 0, 0);
  for (long number = 0; number < SERAI_INIT_COMMANDS_FD; number++) call6(__NR_close, number, 0, 0, 0, 0);
  ATTEND(NO_CHILD, 1l);
}

__attribute__((visibility("hidden"))) HERE _Noreturn void serai_init_main(long *stack) {
  long count = stack[0];
  char **argv = (char **)(stack + 1);
  char **envp = argv + count + 1;
  unsigned long all = ~0ul;

  // Blocked signals queue up even for PID 1, which otherwise never sees one it has no handler for.
  call6(__NR_rt_sigprocmask, SIG_SETMASK_, (long)&all, 0, 8, 0);
  // The task has our user id: without this it could read our descriptors through /proc/1/fd and trace us.
  call6(__NR_prctl, PR_SET_DUMPABLE_, 0, 0, 0, 0);
  call6(__NR_prctl, PR_SET_NAME_, (long)argv[0], 0, 0, 0);
  // Signals to the supervisor's group are not for us.
  call6(__NR_setpgid, 0, 0, 0, 0, 0);
  if (count == 1) {
    for (long number = 0; number < 3; number++) call6(__NR_close, number, 0, 0, 0, 0);
    ATTEND(0l, 0l);
  }
  if (count == 2 && call6(__NR_getpid, 0, 0, 0, 0, 0) == 1) {
    long child = 0;
    for (const char *digit = argv[1]; *digit; digit++) child = child * 10 + (*digit - '0');
    // It may have ended before signals were blocked.
    call6(__NR_kill, 1, SIGCHLD_, 0, 0, 0);
    attend(child, 0, 0);
  }
  int inContainer = call6(__NR_fcntl, SERAI_INIT_STATUS_FD, F_SETFD_, 1, 0, 0) < 0;
  // Without this socket we are the interpreter of a script, as /proc/self/exe, and must not open up to the task.
  if (call6(__NR_fcntl, SERAI_INIT_REPORT_FD, F_SETFD_, 1, 0, 0) < 0) leave(127);

  long takesCommands = call6(__NR_fcntl, SERAI_INIT_COMMANDS_FD, F_SETFD_, 1, 0, 0) == 0;
  if (takesCommands && call6(__NR_getpid, 0, 0, 0, 0, 0) != 1) {
    stay_beside_task();
    execute(argv + 1, envp, SERAI_INIT_REPORT_FD);
  }

  // A container's task waits for the end of this pipe, so that its first instruction finds the init open.
  volatile int gate[2];
  gate[0] = gate[1] = -1;
  if (inContainer) call6(__NR_pipe2, (long)gate, O_CLOEXEC_, 0, 0, 0);

  // The task can run before this stack is gone. A start script that looks for its own program with `pgrep -f` would find us.
  // Without the zero that ends the last argument, the kernel shows only the first in /proc/1/cmdline, as for setproctitle(3).
  volatile char *argumentsEnd = argv[count - 1];
  while (*argumentsEnd) argumentsEnd++;
  if (!inContainer) *argumentsEnd = ' ';

  long child = call6(__NR_clone, SIGCHLD_, 0, 0, 0, 0);
  if (child == 0) {
    if (inContainer) {
      // It stays in our session, whose terminal it takes over, if there is one.
      volatile int own = (int)call6(__NR_getpid, 0, 0, 0, 0, 0);
      call6(__NR_setpgid, 0, 0, 0, 0, 0);
      call6(__NR_ioctl, 0, TIOCSPGRP_, (long)&own, 0, 0);
      call6(__NR_close, gate[1], 0, 0, 0, 0);
      call6(__NR_read, gate[0], (long)&own, 1, 0, 0);
    } else {
      *argumentsEnd = 0;
      call6(__NR_setsid, 0, 0, 0, 0, 0);
    }
    execute(argv + 1, envp, SERAI_INIT_REPORT_FD);
  }
  if (child < 0) {
    report_failure(SERAI_INIT_REPORT_FD, child, 0);
    leave(127);
  }
  // 1 and 2 stay open: while we live the log pipes have a reader, so a task never gets SIGPIPE from a restart of the
  // supervisor.
  call6(__NR_close, SERAI_INIT_REPORT_FD, 0, 0, 0, 0);
  if (inContainer) {
    // The socket for commands is not the task's to have.
    if (!takesCommands) call6(__NR_prctl, PR_SET_DUMPABLE_, 1, 0, 0, 0);
    call6(__NR_close, gate[0], 0, 0, 0, 0);
    call6(__NR_close, gate[1], 0, 0, 0, 0);
    attend(child, 0, takesCommands);
  }
  call6(__NR_close, 0, 0, 0, 0, 0);

  ATTEND(child, takesCommands);
}

extern const uint8_t __start_serai_init[], __stop_serai_init[];
extern const uint8_t serai_init_entry[];

// Not memcpy: this file is compiled without assuming that a libc is there.
static void copy(uint8_t *to, const void *from, size_t count) {
  for (size_t i = 0; i < count; i++) to[i] = ((const uint8_t *)from)[i];
}

ssize_t serai_init_image(uint8_t *buffer, size_t capacity) {
  const uint64_t base = CODE;
  size_t code = (size_t)(__stop_serai_init - __start_serai_init);
  size_t header = sizeof(Elf64_Ehdr) + 3 * sizeof(Elf64_Phdr);
  size_t start = (header + 15) & ~(size_t)15, total = start + code;
  if (total > capacity || total > STACK - PAGE - CODE) return -ENOSPC;
  for (size_t i = 0; i < start; i++) buffer[i] = 0;
  Elf64_Ehdr file = {
    .e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
    .e_type = ET_EXEC,
    .e_machine = MACHINE,
    .e_version = EV_CURRENT,
    .e_entry = base + start + (uint64_t)(serai_init_entry - __start_serai_init),
    .e_phoff = sizeof(Elf64_Ehdr),
    .e_ehsize = sizeof(Elf64_Ehdr),
    .e_phentsize = sizeof(Elf64_Phdr),
    .e_phnum = 3,
  };
  Elf64_Phdr segments[3] = {
    {.p_type = PT_LOAD, .p_flags = PF_R | PF_X, .p_vaddr = base, .p_paddr = base, .p_filesz = total, .p_memsz = total,
     .p_align = PAGE},
    {.p_type = PT_LOAD, .p_flags = PF_R | PF_W, .p_vaddr = STACK, .p_paddr = STACK, .p_memsz = STACK_END - STACK,
     .p_align = PAGE},
    {.p_type = PT_GNU_STACK, .p_flags = PF_R | PF_W, .p_align = 16},
  };
  copy(buffer, &file, sizeof file);
  copy(buffer + sizeof file, segments, sizeof segments);
  copy(buffer + start, __start_serai_init, code);
  return (ssize_t)total;
}
