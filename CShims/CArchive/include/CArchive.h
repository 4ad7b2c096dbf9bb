// libarchive, loaded when it is first needed (lazy_library.h): a function that is used must be in the list of
// serai_archive.c.
#pragma once
#include <archive.h>
#include <archive_entry.h>
#include <stdbool.h>

// The kinds of entries are macros with casts, which Swift does not see.
enum {
  SERAI_ARCHIVE_REGULAR = AE_IFREG,
  SERAI_ARCHIVE_LINK = AE_IFLNK,
  SERAI_ARCHIVE_DIRECTORY = AE_IFDIR,
};

/// Loads the library, once; from any thread. NULL, or a message that names the package to install and stays valid.
const char *_Nullable serai_archive_try_load(void);

/// Gives the calling thread the locale C.UTF-8, or "C" again. libarchive converts the names of entries to the thread's
/// character set. In UTF-8 it composes their accents. In "C" it keeps a tar file's bytes, but drops a zip file's UTF-8 names.
void serai_archive_use_utf8(bool wanted);

/// The bytes that the calling thread has allocated, less those that it has freed, by jemalloc's counters. Always 0 under
/// another allocator.
int64_t serai_heap_balance(void);
