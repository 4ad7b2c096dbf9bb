// Rights over sockets that a user namespace withholds from its tasks. Failures are returned as -errno.
#pragma once
#include <stdint.h>

// Low ports: a BPF array with one 32-bit entry for each port below 1024, and a program that reads it.

/// Opens the array of this name, of at most 15 characters. A missing one is made if `create` is not 0.
int serai_port_map_open(const char *name, int create);
/// Opens the array of this id.
int serai_port_map_by_id(uint32_t id);
/// The id by which other processes find the array.
int serai_port_map_id(int map);
int serai_port_map_set(int map, uint32_t port, uint32_t value);
/// Runs a program at each bind(2) of IPv4 and IPv6 sockets that are made in a cgroup v2 group.
int serai_attach_bind_program(int cgroup, const void *instructions, uint32_t count);
/// The same, in the place of the group's programs of that name, which has at most 15 characters.
int serai_replace_bind_program(int cgroup, const char *name, const void *instructions, uint32_t count);
/// The same for any one hook of socket addresses.
int serai_replace_address_program(int cgroup, uint32_t hook, const char *name, const void *instructions, uint32_t count);
/// Makes connect(2) to the metadata services of clouds fail with EPERM, for the sockets that are made in a cgroup v2 group.
int serai_close_metadata(int cgroup);
/// The number by which BPF programs know the caller's network namespace; 0 before Linux 5.14.
uint64_t serai_network_cookie(void);

/// A Unix socket that is bound to a file.
struct serai_bound_socket {
  uint64_t device;
  uint32_t inode, uid;
};
/// Lists those of the caller's network namespace, at most `capacity`, and returns their number.
int serai_bound_sockets(struct serai_bound_socket *found, int capacity);
