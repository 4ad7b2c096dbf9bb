// Finds a shared library under the names that distributions give it. The including file defines LIBRARY_NAMES, the best first,
// and LIBRARY_PACKAGE and LIBRARY_RHEL_PACKAGE. debian/build/libraries.txt has the same names, for the packages' dependencies.
#pragma once
#include <dlfcn.h>
#include <stdio.h>

#define LIBRARY_PACKAGES LIBRARY_PACKAGE " (in RHEL: " LIBRARY_RHEL_PACKAGE ")"

static char library_problem[512];

// Returns the first library that loads and has all of `functions`, a list that ends with NULL. If none does, it returns NULL
// and leaves the reason in `library_problem`: a missing function if there is one, otherwise the first name's failure.
static void *find_library(const char *const *functions) {
  static const char *const names[] = {LIBRARY_NAMES};
  for (size_t index = 0; index < sizeof names / sizeof *names; index++) {
    void *library = dlopen(names[index], RTLD_NOW | RTLD_LOCAL);
    if (!library) {
      const char *reason = dlerror();
      if (index == 0)
        snprintf(library_problem, sizeof library_problem, "%.400s: install the package " LIBRARY_PACKAGES, reason);
      continue;
    }
    const char *const *function = functions;
    while (*function && dlsym(library, *function)) function++;
    if (!*function) {
      library_problem[0] = '\0';
      return library;
    }
    snprintf(library_problem, sizeof library_problem, "%s has no %s: install a newer " LIBRARY_PACKAGES, names[index],
             *function);
  }
  return NULL;
}

// Makes an entry of `functions` from a function's name.
#define FUNCTION_NAME(name) #name,
