// Lets the program run under libfaketime (`faketime -m`) and libfiu (`fiu-run -x`), with which wrong clocks
// and failing disks are tried out.
//
// jemalloc makes calls that these libraries stand in for, with its locks held and its lists half changed; and they allocate.
// The program would wait for itself before `main`, or crash when a thread ends. So these calls are answered here: those for
// memory always, the others in the form that jemalloc makes them.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

// On x86-64, glibc also has an older pthread_cond_init, for another structure. On arm64 its versions begin with 2.17.
#if defined(__x86_64__)
#define CONDITION_VERSION "GLIBC_2.3.2"
#else
#define CONDITION_VERSION "GLIBC_2.17"
#endif

void *mmap(void *place, size_t size, int protection, int flags, int file, off_t offset) {
  return (void *)syscall(SYS_mmap, place, size, (long)protection, (long)flags, (long)file, offset);
}

int munmap(void *place, size_t size) { return (int)syscall(SYS_munmap, place, size); }

int madvise(void *place, size_t size, int advice) { return (int)syscall(SYS_madvise, place, size, advice); }

// Only the wall clock is left to libfaketime, as only that one can be set on a host. Deadlines on the others go to the kernel,
// which knows of no fake: they would never come.
int clock_gettime(clockid_t clock, struct timespec *time) {
  static _Atomic(__typeof__(clock_gettime) *) known[2];
  int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  __typeof__(clock_gettime) *next = atomic_load_explicit(&known[is_wall], memory_order_relaxed);
  if (!next) {
    // jemalloc asks for this clock, and dlvsym may allocate. So the kernel answers until another caller has found glibc's.
    if (clock == CLOCK_MONOTONIC_COARSE) return (int)syscall(SYS_clock_gettime, clock, time);
    // With a version it is glibc's own.
    next = is_wall ? dlsym(RTLD_NEXT, "clock_gettime") : dlvsym(RTLD_NEXT, "clock_gettime", "GLIBC_2.17");
    atomic_store_explicit(&known[is_wall], next, memory_order_relaxed);
  }
  return next(clock, time);
}

int pthread_cond_init(pthread_cond_t *condition, const pthread_condattr_t *attributes) {
  if (!attributes) {
    *condition = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    return 0;
  }
  __typeof__(pthread_cond_init) *next = dlvsym(RTLD_NEXT, "pthread_cond_init", CONDITION_VERSION);
  return next(condition, attributes);
}

// libfaketime 0.9.10 takes every absolute timer for one on the wall clock and moves it. Those of Swift's runtime are on
// CLOCK_MONOTONIC, and `Task.sleep` would never return.
int timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *former) {
  return (int)syscall(SYS_timerfd_settime, timer, flags, value, former);
}
