// What Net and the event loops need beside the module Linux, which knows no TCP: accept4 is hidden from Swift's Glibc module,
// and sockaddr casts need a union. Every function returns its result or -errno; none keeps state.
#pragma once
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

// Declared by glibc only under _GNU_SOURCE, which Swift's importer does not set.
extern int accept4(int, struct sockaddr *, socklen_t *, int);
extern int pthread_setname_np(pthread_t, const char *);

/// Room for an address of any family that the project uses.
struct serai_net_address {
  socklen_t length;
  union {
    struct sockaddr any;
    struct sockaddr_in ipv4;
    struct sockaddr_in6 ipv6;
    struct sockaddr_un local;
    struct sockaddr_storage storage;
  } bytes;
};

/// Fills in an address of AF_INET from 4 bytes, or of AF_INET6 from 16.
static inline void serai_net_address_ip(struct serai_net_address *_Nonnull address, int family, const void *_Nonnull bytes,
                                        uint16_t port) {
  memset(address, 0, sizeof *address);
  address->bytes.any.sa_family = (sa_family_t)family;
  if (family == AF_INET) {
    memcpy(&address->bytes.ipv4.sin_addr, bytes, 4);
    address->bytes.ipv4.sin_port = htons(port);
    address->length = sizeof address->bytes.ipv4;
  } else {
    memcpy(&address->bytes.ipv6.sin6_addr, bytes, 16);
    address->bytes.ipv6.sin6_port = htons(port);
    address->length = sizeof address->bytes.ipv6;
  }
}

/// Copies the IP address to bytes, which has room for 16, and returns its length: 4, 16, or 0 for another family.
static inline int serai_net_address_bytes(const struct serai_net_address *_Nonnull address, void *_Nonnull bytes) {
  if (address->bytes.any.sa_family == AF_INET) {
    memcpy(bytes, &address->bytes.ipv4.sin_addr, 4);
    return 4;
  }
  if (address->bytes.any.sa_family != AF_INET6) return 0;
  memcpy(bytes, &address->bytes.ipv6.sin6_addr, 16);
  return 16;
}

/// Fills in the address of a Unix socket; -ENAMETOOLONG beyond 107 bytes. An abstract name follows a zero byte, a path
/// is followed by one, and the length counts that byte in both cases.
static inline int serai_net_address_unix(struct serai_net_address *_Nonnull address, const char *_Nonnull path, bool abstract) {
  memset(address, 0, sizeof *address);
  size_t length = strlen(path);
  if (length == 0) return -EINVAL;
  if (length >= sizeof address->bytes.local.sun_path) return -ENAMETOOLONG;
  address->bytes.local.sun_family = AF_UNIX;
  memcpy(address->bytes.local.sun_path + (abstract ? 1 : 0), path, length);
  address->length = (socklen_t)(sizeof(sa_family_t) + length + 1);
  return 0;
}

/// The path or abstract name of a Unix socket. The union's zeroed rest ends even the longest.
static inline const char *_Nonnull serai_net_address_path(const struct serai_net_address *_Nonnull address) {
  const char *path = address->bytes.local.sun_path;
  return path[0] == 0 ? path + 1 : path;
}

/// Copies an address of any family; one that is too long becomes empty.
static inline void serai_net_address_copy(struct serai_net_address *_Nonnull address, const struct sockaddr *_Nonnull from,
                                      socklen_t length) {
  memset(address, 0, sizeof *address);
  if (length > sizeof address->bytes) return;
  memcpy(&address->bytes, from, length);
  address->length = length;
}

static inline int serai_net_address_family(const struct serai_net_address *_Nonnull address) {
  return address->bytes.any.sa_family;
}

static inline uint16_t serai_net_address_port(const struct serai_net_address *_Nonnull address) {
  if (address->bytes.any.sa_family == AF_INET) return ntohs(address->bytes.ipv4.sin_port);
  if (address->bytes.any.sa_family == AF_INET6) return ntohs(address->bytes.ipv6.sin6_port);
  return 0;
}

/// A non-blocking, close-on-exec stream socket of the family.
static inline int serai_net_socket(int family) {
  int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  return fd < 0 ? -errno : fd;
}

// socketpair(2): a connected pair of Unix stream sockets, non-blocking. Swift sees neither SOCK_NONBLOCK nor the array.
static inline int serai_net_socket_pair(int *_Nonnull first, int *_Nonnull second) {
  int pair[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) < 0) return -errno;
  *first = pair[0];
  *second = pair[1];
  return 0;
}

/// A non-blocking, close-on-exec datagram socket of the family.
static inline int serai_net_datagram_socket(int family) {
  int fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  return fd < 0 ? -errno : fd;
}

/// sendto(2): bytes sent or -errno.
static inline ssize_t serai_net_send_to(int fd, const void *_Nonnull bytes, size_t count,
                                        const struct serai_net_address *_Nonnull address) {
  ssize_t sent = sendto(fd, bytes, count, MSG_NOSIGNAL | MSG_DONTWAIT, &address->bytes.any, address->length);
  return sent < 0 ? -errno : sent;
}

/// recvfrom(2): bytes received or -errno. A longer packet is cut, and its whole length returned.
static inline ssize_t serai_net_receive_from(int fd, void *_Nonnull bytes, size_t count,
                                             struct serai_net_address *_Nonnull source) {
  memset(source, 0, sizeof *source);
  source->length = sizeof source->bytes;
  ssize_t received = recvfrom(fd, bytes, count, MSG_DONTWAIT | MSG_TRUNC, &source->bytes.any, &source->length);
  return received < 0 ? -errno : received;
}

static inline int serai_net_bind(int fd, const struct serai_net_address *_Nonnull address) {
  return bind(fd, &address->bytes.any, address->length) < 0 ? -errno : 0;
}

static inline int serai_net_listen(int fd, int backlog) { return listen(fd, backlog) < 0 ? -errno : 0; }

/// 0 when connected at once, -EINPROGRESS when epoll will tell.
static inline int serai_net_connect(int fd, const struct serai_net_address *_Nonnull address) {
  return connect(fd, &address->bytes.any, address->length) < 0 ? -errno : 0;
}

static inline int serai_net_accept(int fd, struct serai_net_address *_Nonnull peer) {
  memset(peer, 0, sizeof *peer);
  peer->length = sizeof peer->bytes;
  int accepted = accept4(fd, &peer->bytes.any, &peer->length, SOCK_CLOEXEC | SOCK_NONBLOCK);
  return accepted < 0 ? -errno : accepted;
}

static inline int serai_net_socket_name(int fd, struct serai_net_address *_Nonnull address) {
  memset(address, 0, sizeof *address);
  address->length = sizeof address->bytes;
  return getsockname(fd, &address->bytes.any, &address->length) < 0 ? -errno : 0;
}

/// SO_ERROR of a socket whose connect(2) was in progress: 0 or -errno.
static inline int serai_net_connect_result(int fd) {
  int number = 0;
  socklen_t length = sizeof number;
  if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &number, &length) < 0) return -errno;
  return -number;
}

static inline int serai_net_set_option(int fd, int level, int name, int value) {
  return setsockopt(fd, level, name, &value, sizeof value) < 0 ? -errno : 0;
}

/// A socket bound to :: takes IPv4 connections too, whatever net.ipv6.bindv6only says.
static inline int serai_net_accept_ipv4_too(int fd) { return serai_net_set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0); }

/// Small messages go out at once.
static inline int serai_net_no_delay(int fd) { return serai_net_set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

/// A peer that acknowledges nothing for so many milliseconds is gone.
static inline int serai_net_user_timeout(int fd, int milliseconds) {
  return serai_net_set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, milliseconds);
}

/// The kernel's smoothed round-trip time of a TCP connection in microseconds; 0 if it has none.
static inline uint32_t serai_net_round_trip(int fd) {
  struct tcp_info info = {0};
  socklen_t size = sizeof info;
  return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_rtt : 0;
}

/// The socket takes no more while this many bytes wait to be sent for the first time; 0 for the system's default.
static inline int serai_net_unsent_limit(int fd, int bytes) {
  return serai_net_set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
}

/// send(2) without SIGPIPE: bytes sent or -errno.
static inline ssize_t serai_net_send(int fd, const void *_Nonnull bytes, size_t count) {
  ssize_t sent = send(fd, bytes, count, MSG_NOSIGNAL | MSG_DONTWAIT);
  return sent < 0 ? -errno : sent;
}

/// recv(2): bytes received, 0 at the end of the stream, or -errno.
static inline ssize_t serai_net_receive(int fd, void *_Nonnull bytes, size_t count) {
  ssize_t received = recv(fd, bytes, count, MSG_DONTWAIT);
  return received < 0 ? -errno : received;
}
