// What a link on Debian 12 would take from a glibc newer than 2.34. Serai calls neither of them.
#include <math.h>
#include <stdint.h>
#include <sys/random.h>

// Weak, so that a static program may also get glibc's own.
#define REPLACEMENT __attribute__((weak, visibility("hidden")))

// Swift's Glibc module refers to it, and 2.35 gave it a new symbol version.
REPLACEMENT float hypotf(float x, float y) {
  if (isinf(x) || isinf(y)) return INFINITY;
  // No square of a float overflows a double.
  return (float)sqrt((double)x * x + (double)y * y);
}

// Of 2.36, for libstdc++'s random_device.
REPLACEMENT uint32_t arc4random(void) {
  uint32_t value;
  if (getentropy(&value, sizeof value) != 0) __builtin_trap();
  return value;
}
