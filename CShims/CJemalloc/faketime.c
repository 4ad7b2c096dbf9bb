// Lets the program run under libfaketime (`faketime --exclude-monotonic`), with which wall clocks are tried out.
//
// jemalloc makes two calls with its locks held, from its first allocation on, that libfaketime stands in for; and libfaketime
// allocates. The program would wait for itself before `main`. So these calls are answered here in the form that jemalloc
// makes them, and in every other by whoever would have answered.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (clock == CLOCK_MONOTONIC_COARSE) return (int)syscall(SYS_clock_gettime, clock, time);
  static _Atomic(__typeof__(clock_gettime) *) known;
  __typeof__(clock_gettime) *next = atomic_load_explicit(&known, memory_order_relaxed);
  if (!next) {
    next = dlsym(RTLD_NEXT, "clock_gettime");
    atomic_store_explicit(&known, next, memory_order_relaxed);
  }
  return next(clock, time);
}

int pthread_cond_init(pthread_cond_t *condition, const pthread_condattr_t *attributes) {
  if (!attributes) {
    *condition = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    return 0;
  }
  // By its version: glibc has an older function of this name, for another structure.
  __typeof__(pthread_cond_init) *next = dlvsym(RTLD_NEXT, "pthread_cond_init", "GLIBC_2.3.2");
  return next(condition, attributes);
}

// libfaketime 0.9.10 takes every absolute timer for one on the wall clock and moves it. Those of Swift's runtime are on
// CLOCK_MONOTONIC, and `Task.sleep` would never return.
int timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *former) {
  return (int)syscall(SYS_timerfd_settime, timer, flags, value, former);
}
