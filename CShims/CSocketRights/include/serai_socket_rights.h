// Rights over sockets and device nodes that a user namespace withholds from its tasks. Failures are returned as -errno.
#pragma once
#include <stdbool.h>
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

// Raw sockets and device nodes: a seccomp filter hands the calls to a process outside the task, which carries them out.

/// A device of which a task may make nodes.
struct serai_device {
  bool is_block, has_all_minors;
  uint32_t major, minor;
};
/// Installs the filter in the caller and returns its listener. Of the devices the first 256 count.
int serai_broker_filter(bool raw_sockets, const struct serai_device *devices, int count);
/// Starts the process that answers, and returns the socket over which it takes listeners. It is no child of the caller's,
/// and ends with the last task that it serves.
int serai_broker_start(void);

/// A Unix socket that is bound to a file.
struct serai_bound_socket {
  uint64_t device;
  uint32_t inode, uid;
};
/// Lists those of the caller's network namespace, at most `capacity`, and returns their number.
int serai_bound_sockets(struct serai_bound_socket *found, int capacity);
