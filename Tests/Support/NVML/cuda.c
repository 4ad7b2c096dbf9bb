// A stand-in for libcuda.so.1. Its cuInit asks of the kernel what NVIDIA's does (docs/jobs/gpus.md, "What CUDA needs"), and
// fails if the sandbox refuses any of it.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

static int failures;

static void need(int works, const char *what) {
  if (works) return;
  fprintf(stderr, "stand-in CUDA: %s: %s\n", what, strerror(errno));
  failures++;
}
#define NEED(call) need((long)(call) != -1, #call)

int cuInit(unsigned flags) {
  static const char *const readable[] = {
    "/proc/driver/nvidia/params", "/proc/driver/nvidia/capabilities", "/proc/devices", "/proc/cpuinfo",
    "/proc/self/maps", "/proc/self/status", "/proc/sys/vm/mmap_min_addr", "/sys/bus", "/sys/module",
    "/sys/devices/system/cpu/online",
  };
  for (size_t index = 0; index < sizeof readable / sizeof *readable; index++)
    need(open(readable[index], O_RDONLY | O_CLOEXEC) >= 0, readable[index]);
  // ENXIO: the open was permitted, and no driver is behind the node.
  need(open("/dev/nvidiactl", O_RDWR | O_CLOEXEC) >= 0 || errno == ENXIO, "/dev/nvidiactl");
  need(open("/dev/nvidia-uvm", O_RDWR | O_CLOEXEC) >= 0 || errno == ENXIO, "/dev/nvidia-uvm");
  // Landlock would answer EACCES to an ioctl of a device.
  int zero = open("/dev/zero", O_RDWR | O_CLOEXEC);
  need(ioctl(zero, _IO('F', 0x2a)) < 0 && errno == ENOTTY, "ioctl");
  NEED(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, zero, 0));
  NEED(mmap(NULL, 1ul << 40, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0));
  NEED(mmap(NULL, 4096, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
  NEED(write(open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC), "cuda", 4));
  NEED(memfd_create("cuda", MFD_CLOEXEC));
  NEED(eventfd(0, EFD_CLOEXEC));
  NEED(shm_open("/cuda", O_RDWR | O_CREAT, 0600));
  NEED(shmget(IPC_PRIVATE, 4096, 0600));
  NEED(sched_get_priority_max(SCHED_OTHER));
  int policy;
  // A kernel without NUMA has neither call.
  need(syscall(SYS_get_mempolicy, &policy, NULL, 0, NULL, 0) == 0 || errno == ENOSYS, "get_mempolicy");
  need(syscall(SYS_set_mempolicy, 0, NULL, 0) == 0 || errno == ENOSYS, "set_mempolicy");
  // With no name the kernel chooses an abstract one.
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  NEED(bind(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0), (struct sockaddr *)&address, sizeof(sa_family_t)));
  return flags || failures ? 304 : 0;
}

int cuDeviceGetCount(int *count) {
  const char *list = getenv("CUDA_VISIBLE_DEVICES");
  for (*count = 0; list; list = strchr(list + 1, ',')) ++*count;
  return 0;
}

int cuDeviceGet(int *device, int ordinal) { return *device = ordinal, 0; }
int cuCtxCreate_v2(void **context, unsigned flags, int device) { return *context = &failures, (int)flags + device; }
int cuMemAlloc_v2(void **memory, size_t size) { return (*memory = malloc(size)) ? 0 : 2; }
int cuMemcpyHtoD_v2(void *device, const void *host, size_t size) { return memcpy(device, host, size), 0; }
int cuMemcpyDtoH_v2(void *host, const void *device, size_t size) { return memcpy(host, device, size), 0; }
