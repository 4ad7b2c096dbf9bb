// A shared library that is loaded when the first of its functions is called, without a change for the callers: for
// libraries that few runs of the program need and that would cost every run their loading (libarchive brings libxml2 and
// ICU). Included by one C file of a target, which first defines LAZY_FUNCTIONS(DO) and what find_library.h needs. It does
// not include the library's own headers, because it gives each function a body of another type:
//
//     call → jump through the function's slot → the library
//                  └ at first: keep the arguments, load the library and fill all slots, jump again
//
// A function that is used and not listed is an error when the program is linked.
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "find_library.h"

#define LAZY_HIDDEN __attribute__((visibility("hidden")))

#if defined(__x86_64__)
// All registers that can hold arguments: seven pushes leave the stack aligned for a call.
#define LAZY_KEEP                                                                                                     \
  "push %rdi\npush %rsi\npush %rdx\npush %rcx\npush %r8\npush %r9\npush %rax\nsub $128, %rsp\n"                       \
  "movups %xmm0, (%rsp)\nmovups %xmm1, 16(%rsp)\nmovups %xmm2, 32(%rsp)\nmovups %xmm3, 48(%rsp)\n"                    \
  "movups %xmm4, 64(%rsp)\nmovups %xmm5, 80(%rsp)\nmovups %xmm6, 96(%rsp)\nmovups %xmm7, 112(%rsp)\n"
#define LAZY_RESTORE                                                                                                  \
  "movups (%rsp), %xmm0\nmovups 16(%rsp), %xmm1\nmovups 32(%rsp), %xmm2\nmovups 48(%rsp), %xmm3\n"                    \
  "movups 64(%rsp), %xmm4\nmovups 80(%rsp), %xmm5\nmovups 96(%rsp), %xmm6\nmovups 112(%rsp), %xmm7\n"                 \
  "add $128, %rsp\npop %rax\npop %r9\npop %r8\npop %rcx\npop %rdx\npop %rsi\npop %rdi\n"
#define LAZY_CALL "call "
#define LAZY_JUMP(name) "jmp *lazy_slot_" #name "(%rip)"
#elif defined(__aarch64__)
// All registers that can hold arguments, the address of a large result (x8) and the return address (x30).
#define LAZY_KEEP                                                                                                     \
  "stp x8, x30, [sp, #-208]!\nstp x0, x1, [sp, #16]\nstp x2, x3, [sp, #32]\nstp x4, x5, [sp, #48]\n"                  \
  "stp x6, x7, [sp, #64]\nstp q0, q1, [sp, #80]\nstp q2, q3, [sp, #112]\nstp q4, q5, [sp, #144]\n"                    \
  "stp q6, q7, [sp, #176]\n"
#define LAZY_RESTORE                                                                                                  \
  "ldp x0, x1, [sp, #16]\nldp x2, x3, [sp, #32]\nldp x4, x5, [sp, #48]\nldp x6, x7, [sp, #64]\n"                      \
  "ldp q0, q1, [sp, #80]\nldp q2, q3, [sp, #112]\nldp q4, q5, [sp, #144]\nldp q6, q7, [sp, #176]\n"                   \
  "ldp x8, x30, [sp], #208\n"
#define LAZY_CALL "bl "
// The calling convention leaves x16 to code between a call and its function.
#define LAZY_JUMP(name) "adrp x16, lazy_slot_" #name "\nldr x16, [x16, :lo12:lazy_slot_" #name "]\nbr x16"
#else
#error "lazily loaded libraries need this processor's calling convention"
#endif

// The names of the assembler are the whole program's: the function's name, which is there once, is in them.
#define LAZY_FUNCTION(name)                                                                                           \
  LAZY_HIDDEN void name(void);                                                                                        \
  LAZY_HIDDEN void lazy_first_##name(void);                                                                           \
  LAZY_HIDDEN void *lazy_slot_##name = (void *)lazy_first_##name;                                                     \
  __attribute__((naked)) void name(void) { __asm__(LAZY_JUMP(name)); }                                                \
  __attribute__((naked)) void lazy_first_##name(void) {                                                               \
    __asm__(LAZY_KEEP LAZY_CALL LAZY_LOADER "\n" LAZY_RESTORE LAZY_JUMP(name));                                       \
  }

#define LAZY_FILL(name) lazy_slot_##name = dlsym(library, #name);

static pthread_once_t lazy_once = PTHREAD_ONCE_INIT;
static void *lazy_handle;
LAZY_FUNCTIONS(LAZY_FUNCTION)

static void lazy_load_once(void) {
  void *library = find_library((const char *const[]){LAZY_FUNCTIONS(FUNCTION_NAME) NULL});
  if (!library) return;
  LAZY_FUNCTIONS(LAZY_FILL)
  lazy_handle = library;
}

// Loads the library once. Returns NULL, or a message that names the package to install. Code that runs in an agent calls
// this before the library's first function, so that a missing library fails one task or request.
static const char *lazy_try_load(void) {
  pthread_once(&lazy_once, lazy_load_once);
  return library_problem[0] ? library_problem : NULL;
}

// For a function that was called without that check: it has no way to return an error, so the program exits.
static void lazy_load_or_exit(void) {
  const char *problem = lazy_try_load();
  if (!problem) return;
  fprintf(stderr, "serai: %s\n", problem);
  _exit(1);
}
