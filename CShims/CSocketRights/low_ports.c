#define _GNU_SOURCE
#include <errno.h>
#include <linux/bpf.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "serai_socket_rights.h"

enum { PORTS = 1024 };
// BPF_CGROUP_MAX_PROGS: the most programs of one hook of one group.
enum { MOST_PROGRAMS = 64 };
// SO_NETNS_COOKIE, which older headers lack.
enum { NETWORK_COOKIE = 71 };

static int call(int command, union bpf_attr *attributes) {
  int result = (int)syscall(SYS_bpf, command, attributes, sizeof *attributes);
  return result < 0 ? -errno : result;
}

// The kernel refuses a request unless all its unused bytes are zero.
#define REQUEST(name) \
  union bpf_attr name; \
  memset(&name, 0, sizeof name)

static int describe(int map, struct bpf_map_info *info) {
  memset(info, 0, sizeof *info);
  REQUEST(request);
  request.info.bpf_fd = (uint32_t)map;
  request.info.info_len = sizeof *info;
  request.info.info = (uintptr_t)info;
  return call(BPF_OBJ_GET_INFO_BY_FD, &request);
}

int serai_port_map_by_id(uint32_t id) {
  REQUEST(request);
  request.map_id = id;
  return call(BPF_MAP_GET_FD_BY_ID, &request);
}

int serai_port_map_id(int map) {
  struct bpf_map_info info;
  int result = describe(map, &info);
  return result < 0 ? result : (int)info.id;
}

int serai_port_map_open(const char *name, int create) {
  size_t length = strlen(name);
  if (length >= BPF_OBJ_NAME_LEN) return -ENAMETOOLONG;
  REQUEST(search);
  for (;;) {
    int result = call(BPF_MAP_GET_NEXT_ID, &search);
    if (result == -ENOENT) break;
    if (result < 0) return result;
    search.start_id = search.next_id;
    int map = serai_port_map_by_id(search.start_id);
    if (map < 0) continue;
    struct bpf_map_info info;
    if (describe(map, &info) == 0 && info.type == BPF_MAP_TYPE_ARRAY && strcmp(info.name, name) == 0) return map;
    close(map);
  }
  if (!create) return -ENOENT;
  REQUEST(request);
  request.map_type = BPF_MAP_TYPE_ARRAY;
  request.key_size = request.value_size = sizeof(uint32_t);
  request.max_entries = PORTS;
  memcpy(request.map_name, name, length);
  return call(BPF_MAP_CREATE, &request);
}

int serai_port_map_set(int map, uint32_t port, uint32_t value) {
  REQUEST(request);
  request.map_fd = (uint32_t)map;
  request.key = (uintptr_t)&port;
  request.value = (uintptr_t)&value;
  return call(BPF_MAP_UPDATE_ELEM, &request);
}

static int attach(int cgroup, uint32_t hook, const char *name, const void *instructions, uint32_t count) {
  REQUEST(load);
  strncpy(load.prog_name, name, BPF_OBJ_NAME_LEN - 1);
  load.prog_type = BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
  load.expected_attach_type = hook;
  load.insn_cnt = count;
  load.insns = (uintptr_t)instructions;
  load.license = (uintptr_t) "Apache-2.0";
  int program = call(BPF_PROG_LOAD, &load);
  if (program < 0) return program;
  REQUEST(request);
  request.target_fd = (uint32_t)cgroup;
  request.attach_bpf_fd = (uint32_t)program;
  request.attach_type = hook;
  request.attach_flags = BPF_F_ALLOW_MULTI;
  int result = call(BPF_PROG_ATTACH, &request);
  close(program);
  return result;
}

int serai_attach_bind_program(int cgroup, const void *instructions, uint32_t count) {
  int result = attach(cgroup, BPF_CGROUP_INET4_BIND, "", instructions, count);
  return result < 0 ? result : attach(cgroup, BPF_CGROUP_INET6_BIND, "", instructions, count);
}

static int detach_if_named(int cgroup, uint32_t hook, const char *name, uint32_t id) {
  REQUEST(search);
  search.prog_id = id;
  int program = call(BPF_PROG_GET_FD_BY_ID, &search);
  if (program < 0) return program == -ENOENT ? 0 : program;

  struct bpf_prog_info info;
  memset(&info, 0, sizeof info);
  REQUEST(question);
  question.info.bpf_fd = (uint32_t)program;
  question.info.info_len = sizeof info;
  question.info.info = (uintptr_t)&info;
  int result = call(BPF_OBJ_GET_INFO_BY_FD, &question);

  if (result == 0 && strcmp(info.name, name) == 0) {
    REQUEST(request);
    request.target_fd = (uint32_t)cgroup;
    request.attach_bpf_fd = (uint32_t)program;
    request.attach_type = hook;
    result = call(BPF_PROG_DETACH, &request);
  }
  close(program);
  return result;
}

int serai_replace_address_program(int cgroup, uint32_t hook, const char *name, const void *instructions, uint32_t count) {
  uint32_t earlier[MOST_PROGRAMS];
  REQUEST(request);
  request.query.target_fd = (uint32_t)cgroup;
  request.query.attach_type = hook;
  request.query.prog_ids = (uintptr_t)earlier;
  request.query.prog_cnt = MOST_PROGRAMS;
  int result = call(BPF_PROG_QUERY, &request);

  // The new program comes first, so that there is no moment without one.
  if (result == 0) result = attach(cgroup, hook, name, instructions, count);
  for (uint32_t i = 0; result == 0 && i < request.query.prog_cnt; i++) {
    result = detach_if_named(cgroup, hook, name, earlier[i]);
  }
  return result;
}

int serai_replace_bind_program(int cgroup, const char *name, const void *instructions, uint32_t count) {
  int result = serai_replace_address_program(cgroup, BPF_CGROUP_INET4_BIND, name, instructions, count);
  return result < 0 ? result : serai_replace_address_program(cgroup, BPF_CGROUP_INET6_BIND, name, instructions, count);
}

uint64_t serai_network_cookie(void) {
  int probe = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return 0;

  uint64_t cookie = 0;
  socklen_t size = sizeof cookie;
  if (getsockopt(probe, SOL_SOCKET, NETWORK_COOKIE, &cookie, &size) < 0) cookie = 0;
  close(probe);
  return cookie;
}
