// A stand-in for libcuda.so.1. Its cuInit asks of the kernel what NVIDIA's does (docs/reference/gpus.md, "What CUDA needs"), and
// fails if the sandbox refuses any of it.
#define _GNU_SOURCE
#include <dlfcn.h>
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

#include "../../../CShims/CNVML/include/CNVML.h"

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

// The GPUs are those of the stand-in NVML, which it loads by name as NVIDIA's loads the driver's other libraries.
static const serai_nvml *nvml(void) {
  static serai_nvml functions;
  if (functions.nvmlInit_v2) return &functions;
  void *library = dlopen("libnvidia-ml.so.1", RTLD_NOW);
  if (!library) fprintf(stderr, "stand-in CUDA: %s\n", dlerror()), exit(1);
#define LOAD(name, parameters) *(void **)&functions.name = dlsym(library, #name);
  SERAI_NVML_FUNCTIONS(LOAD)
  functions.nvmlInit_v2();
  return &functions;
}

static serai_nvml_device gpu(int ordinal) {
  serai_nvml_device device = NULL;
  nvml()->nvmlDeviceGetHandleByIndex_v2((unsigned)ordinal, &device);
  return device;
}

#ifndef CUDA_VERSION
#define CUDA_VERSION 12020
#endif
int cuDriverGetVersion(int *version) { return *version = CUDA_VERSION, 0; }
int cuDeviceGetCount(int *count) { return (int)nvml()->nvmlDeviceGetCount_v2((unsigned *)count); }
int cuDeviceGetName(char *name, int size, int device) { return (int)nvml()->nvmlDeviceGetName(gpu(device), name, (unsigned)size); }

int cuDeviceGetUuid(unsigned char *bytes, int device) {
  char text[96] = "";
  nvml()->nvmlDeviceGetUUID(gpu(device), text, sizeof text);
  memset(bytes, 0, 16);
  for (size_t at = 4, count = 0; at < strlen(text) && count < 16; at += 2) {
    if (text[at] == '-') at++;
    sscanf(text + at, "%2hhx", &bytes[count++]);
  }
  return 0;
}

// 75 and 76 are the two parts of the compute capability.
int cuDeviceGetAttribute(int *value, int attribute, int device) {
  int major, minor;
  unsigned result = nvml()->nvmlDeviceGetCudaComputeCapability(gpu(device), &major, &minor);
  return *value = attribute == 75 ? major : attribute == 76 ? minor : 0, (int)result;
}

static int current;
int cuCtxCreate_v3(void **context, void *parameters, int count, unsigned flags, int device) {
  return *context = &current, current = device, parameters || count || flags;
}
int cuCtxDestroy(void *context) { return !context; }

int cuMemGetInfo_v2(size_t *unused, size_t *total) {
  serai_nvml_memory memory = {0};
  unsigned result = nvml()->nvmlDeviceGetMemoryInfo(gpu(current), &memory);
  return *total = memory.total, *unused = memory.total - memory.used, (int)result;
}

int cuDeviceGet(int *device, int ordinal) { return *device = ordinal, 0; }
int cuCtxCreate_v2(void **context, unsigned flags, int device) { return *context = &failures, (int)flags + device; }
int cuMemAlloc_v2(void **memory, size_t size) { return (*memory = malloc(size)) ? 0 : 2; }
int cuMemcpyHtoD_v2(void *device, const void *host, size_t size) { return memcpy(device, host, size), 0; }
int cuMemcpyDtoH_v2(void *host, const void *device, size_t size) { return memcpy(host, device, size), 0; }

// Programs that are linked against the driver load only if these exist. 801: not supported.
#define MISSING(name) int name(void) { return 801; }
MISSING(cuGetErrorString)
MISSING(cuMemAddressFree)
MISSING(cuMemAddressReserve)
MISSING(cuMemCreate)
MISSING(cuMemGetAllocationGranularity)
MISSING(cuMemMap)
MISSING(cuMemRelease)
MISSING(cuMemSetAccess)
MISSING(cuMemUnmap)
