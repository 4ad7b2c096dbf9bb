// What the parts of the broker share. It is a fork of a process with threads: it allocates nothing and takes no lock.
#pragma once
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>

// Linux 6.6. It has one number on all processors.
#ifndef SYS_fchmodat2
#define SYS_fchmodat2 452
#endif

#if defined(__x86_64__)
#define OWN_ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define OWN_ARCHITECTURE AUDIT_ARCH_AARCH64
#endif

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF_EQUAL(value, then, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, then, otherwise)
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define AND(mask) BPF_STMT(BPF_ALU | BPF_AND | BPF_K, mask)
#define COUNT(array) (sizeof(array) / sizeof *(array))

// A thread that waits for an answer.
struct caller {
  // Its directory in /proc.
  int thread;
  char status[16384];
};

// The number in a column of a line of the caller's status; 0 if there is no such line.
unsigned long long serai_caller_field(const struct caller *caller, const char *name, int column, int base);

// Carries out a call of mknod(2) or mknodat(2). It changes the root and the rights of this process for good.
// 1: the node is made. 0: the kernel shall answer. Else -errno.
int serai_make_node(const struct caller *caller, int listener, const struct seccomp_notif *request);

// Carries out a call of socket(2). It changes the network and the rights of this process for good.
// The socket, or 0 if the kernel shall answer, or -errno.
int serai_make_socket(const struct caller *caller, const struct seccomp_data *call);

// Carries out a call of chmod(2) or a variant, without the set-group-id bit unless the file is a directory. It changes the root and
// the rights of this process for good. 1 or -errno, never 0: the kernel would set the bit.
int serai_change_mode(const struct caller *caller, int listener, const struct seccomp_notif *request);

// Whether a descriptor is that of the user namespace in which the broker has begun.
int serai_is_our_namespace(int namespace);

// Each of these returns whether it has succeeded. A process for which one has failed must do nothing for a caller.

// Gives up the capabilities and the system calls that neither the broker nor its workers need.
int serai_confine_broker(void);
// Gives up all capabilities but those of this mask.
int serai_hold_only(uint64_t capabilities);
// Takes what decides about the caller's access to files and owns its sockets. The other ids stay root's.
int serai_take_file_ids(const struct caller *caller);
