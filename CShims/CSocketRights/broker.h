// What the parts of the broker share. It is a fork of a process with threads: it allocates nothing and takes no lock.
#pragma once
#include <linux/seccomp.h>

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
