#define _GNU_SOURCE
#include <errno.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "serai_socket_rights.h"

// Reads the attributes of one answer of sock_diag(7). 0 for a socket without a file.
static int parse(const char *at, const char *end, struct serai_bound_socket *found) {
  int parts = 0;
  struct nlattr attribute;
  for (; end - at >= (long)sizeof attribute; at += NLA_ALIGN(attribute.nla_len)) {
    memcpy(&attribute, at, sizeof attribute);
    if (attribute.nla_len < sizeof attribute || attribute.nla_len > end - at) break;
    size_t length = attribute.nla_len - sizeof attribute;
    struct unix_diag_vfs file;
    if (attribute.nla_type == UNIX_DIAG_VFS && length >= sizeof file) {
      memcpy(&file, at + sizeof attribute, sizeof file);
      found->inode = file.udiag_vfs_ino;
      found->device = makedev(file.udiag_vfs_dev >> 20, file.udiag_vfs_dev & 0xfffff);
      parts++;
    } else if (attribute.nla_type == UNIX_DIAG_UID && length >= sizeof found->uid) {
      memcpy(&found->uid, at + sizeof attribute, sizeof found->uid);
      parts++;
    }
  }
  return parts == 2;
}

static int collect(int channel, struct serai_bound_socket *found, int capacity) {
  _Alignas(struct nlmsghdr) char buffer[16384];
  int count = 0;
  for (;;) {
    ssize_t length = recv(channel, buffer, sizeof buffer, 0);
    if (length < 0 && errno == EINTR) continue;
    if (length <= 0) return length < 0 ? -errno : count;
    for (struct nlmsghdr *reply = (void *)buffer; NLMSG_OK(reply, length); reply = NLMSG_NEXT(reply, length)) {
      if (reply->nlmsg_type == NLMSG_ERROR) return -EOPNOTSUPP;
      if (reply->nlmsg_type == NLMSG_DONE || count == capacity) return count;
      const char *start = (const char *)reply;
      count += parse(start + NLMSG_SPACE(sizeof(struct unix_diag_msg)), start + reply->nlmsg_len, found + count);
    }
  }
}

int serai_bound_sockets(struct serai_bound_socket *found, int capacity) {
  int channel = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (channel < 0) return -errno;
  struct {
    struct nlmsghdr header;
    struct unix_diag_req body;
  } request = {
    {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
    // All states: a datagram socket that has callers counts as connected.
    {.sdiag_family = AF_UNIX, .udiag_states = ~0u, .udiag_show = UDIAG_SHOW_VFS | UDIAG_SHOW_UID},
  };
  int result = send(channel, &request, sizeof request, 0) < 0 ? -errno : collect(channel, found, capacity);
  close(channel);
  return result;
}
