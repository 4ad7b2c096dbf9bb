// Swift's Glibc module refers to hypotf, and glibc 2.35 gave that a new symbol version, which older hosts do not have.
#include <math.h>

__attribute__((visibility("hidden"))) float hypotf(float x, float y) {
  if (isinf(x) || isinf(y)) return INFINITY;
  // No square of a float overflows a double.
  return (float)sqrt((double)x * x + (double)y * y);
}
