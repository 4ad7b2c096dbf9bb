#define _GNU_SOURCE
#include "serai_memory.h"

#include <link.h>
#include <malloc.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

static int give_back_read_only_pages(struct dl_phdr_info *object, size_t size, void *context) {
  (void)size, (void)context;
  const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
  for (int i = 0; i < object->dlpi_phnum; i++) {
    const ElfW(Phdr) *part = &object->dlpi_phdr[i];
    // Only what can't be written, now or before a relocation: such pages are the file's own and nothing is lost.
    if (part->p_type != PT_LOAD || (part->p_flags & PF_W)) continue;
    const uintptr_t begin = (object->dlpi_addr + part->p_vaddr + page - 1) & ~(page - 1);
    const uintptr_t end = (object->dlpi_addr + part->p_vaddr + part->p_memsz) & ~(page - 1);
    if (end > begin) madvise((void *)begin, end - begin, MADV_DONTNEED);
  }
  return 0;
}

// Of jemalloc(3), where the program has it in the place of malloc.
extern int mallctl(const char *name, void *old, size_t *old_size, void *new_value, size_t new_size) __attribute__((weak));

void serai_give_back_memory(void) {
  malloc_trim(0);
  // 4096 stands for all arenas (MALLCTL_ARENAS_ALL).
  if (mallctl) mallctl("arena.4096.purge", NULL, NULL, NULL, 0);
  dl_iterate_phdr(give_back_read_only_pages, NULL);
}
