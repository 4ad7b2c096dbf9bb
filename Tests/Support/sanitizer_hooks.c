// sanitize.sh links this into every sanitized program, and defines REPORTS as the beginning of the reports' paths.
#include <stdint.h>
#include <sys/resource.h>

#ifndef REPORTS
#define REPORTS "report"
#endif

// The options are built in, because many processes get an empty environment, such as the one that parses a jobspec.
// A sanitizer would otherwise lower the limit on core files, which tasks inherit.
const char *__asan_default_options(void) { return "log_path=" REPORTS " detect_leaks=0 disable_coredump=0"; }
const char *__tsan_default_options(void) {
  return "log_path=" REPORTS " exitcode=0 report_thread_leaks=0 disable_coredump=0";
}

int __real_serai_setrlimit(int resource, uint64_t soft, uint64_t hard);

// A sanitizer's shadow memory counts as terabytes of data. Under any limit on that, the next allocation would end the process.
int __wrap_serai_setrlimit(int resource, uint64_t soft, uint64_t hard) {
  return resource == RLIMIT_DATA ? 0 : __real_serai_setrlimit(resource, soft, hard);
}

#define ADDRESS_BITS 48

// The linker's names for the bounds of the program's constants and code.
extern char __executable_start[], etext[];

// Weak, because AddressSanitizer lacks it.
__attribute__((weak)) void __real___tsan_external_write(void *address, void *caller, void *tag);

// Swift reports every change of an `inout` argument. A value without size, such as SystemRandomNumberGenerator, has whatever
// a register held as its address, and ThreadSanitizer would crash on one that cannot be written to.
void __wrap___tsan_external_write(void *address, void *caller, void *tag) {
  if ((uintptr_t)address >> ADDRESS_BITS) return;
  if ((char *)address >= __executable_start && (char *)address < etext) return;
  __real___tsan_external_write(address, caller ? caller : __builtin_return_address(0), tag);
}
