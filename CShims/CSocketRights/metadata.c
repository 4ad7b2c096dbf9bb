// A BPF program that refuses connections to the metadata services of clouds.
#include <arpa/inet.h>
#include <linux/bpf.h>
#include <stddef.h>

#include "serai_socket_rights.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define LOAD(offset) \
  (struct bpf_insn) { .code = BPF_LDX | BPF_MEM | BPF_W, .dst_reg = 2, .src_reg = 1, .off = (offset) }
#define SKIP_UNLESS(value, count) \
  (struct bpf_insn) { .code = BPF_JMP32 | BPF_JNE | BPF_K, .dst_reg = 2, .off = (count), .imm = (int32_t)(value) }

// As words of IPv6 addresses. An IPv6 socket reaches the first by this mapped form.
static const uint32_t addresses[][4] = {
  {0, 0, 0xffff, 0xa9fea9fe},  // 169.254.169.254: most clouds
  {0xfd000ec2, 0, 0, 0x254},   // AWS
  {0xfd2000ce, 0, 0, 0x254},   // Google
};
// Some clouds serve names and the time at the same address.
static const uint16_t open_ports[] = {53, 123};

static int answer(struct bpf_insn *code, int length, int is_allowed) {
  code[length++] = (struct bpf_insn){.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = is_allowed};
  code[length++] = (struct bpf_insn){.code = BPF_JMP | BPF_EXIT};
  return length;
}

static int close_for_family(int cgroup, int is_ipv6) {
  struct bpf_insn code[4 * COUNT(open_ports) + 10 * COUNT(addresses) + 2];
  int length = 0;
  for (size_t i = 0; i < COUNT(open_ports); i++) {
    code[length++] = LOAD(offsetof(struct bpf_sock_addr, user_port));
    code[length++] = SKIP_UNLESS(htons(open_ports[i]), 2);
    length = answer(code, length, 1);
  }
  for (size_t i = 0; i < COUNT(addresses); i++) {
    if (!is_ipv6 && addresses[i][2] != 0xffff) continue;
    for (int word = is_ipv6 ? 0 : 3; word < 4; word++) {
      size_t offset = is_ipv6 ? offsetof(struct bpf_sock_addr, user_ip6) + 4 * word : offsetof(struct bpf_sock_addr, user_ip4);
      code[length++] = LOAD(offset);
      // Past the other words and the refusal.
      code[length++] = SKIP_UNLESS(htonl(addresses[i][word]), 2 * (3 - word) + 2);
    }
    length = answer(code, length, 0);
  }
  length = answer(code, length, 1);
  uint32_t hook = is_ipv6 ? BPF_CGROUP_INET6_CONNECT : BPF_CGROUP_INET4_CONNECT;
  return serai_replace_address_program(cgroup, hook, "serai_metadata", code, (uint32_t)length);
}

int serai_close_metadata(int cgroup) {
  int result = close_for_family(cgroup, 0);
  return result < 0 ? result : close_for_family(cgroup, 1);
}
