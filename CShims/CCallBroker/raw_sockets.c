// socket(2) for a task in a user namespace. The filter has checked the arguments, which are in registers and cannot change.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/socket.h>

#include "broker.h"

int serai_make_socket(const struct caller *caller, const struct seccomp_data *call) {
  if (!(serai_caller_field(caller, "\nCapEff:", 0, 16) >> CAP_NET_RAW & 1)) return 0;

  int network = openat(caller->thread, "ns/net", O_RDONLY);
  if (network < 0 || setns(network, CLONE_NEWNET) < 0) return -EPERM;

  // Firewalls and routes go by the owner of a socket, so it must never be root's.
  if (!serai_take_file_ids(caller) || !serai_hold_only(1u << CAP_NET_RAW)) return -EPERM;

  int made = socket((int)call->args[0], (int)call->args[1], (int)call->args[2]);
  return made < 0 ? -errno : made;
}
