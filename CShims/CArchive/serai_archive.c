#define LIBRARY_NAMES "libarchive.so.13"
#define LIBRARY_PACKAGE "libarchive13"
#define LIBRARY_RHEL_PACKAGE "libarchive"
#define LAZY_LOADER "serai_archive_load"
#define LAZY_FUNCTIONS(DO)                                                                                            \
  DO(archive_entry_acl_next)                                                                                          \
  DO(archive_entry_acl_reset)                                                                                         \
  DO(archive_entry_filetype)                                                                                          \
  DO(archive_entry_free)                                                                                              \
  DO(archive_entry_gid)                                                                                               \
  DO(archive_entry_hardlink)                                                                                          \
  DO(archive_entry_mtime)                                                                                             \
  DO(archive_entry_mtime_nsec)                                                                                        \
  DO(archive_entry_new)                                                                                               \
  DO(archive_entry_pathname)                                                                                          \
  DO(archive_entry_perm)                                                                                              \
  DO(archive_entry_rdev)                                                                                              \
  DO(archive_entry_set_mode)                                                                                          \
  DO(archive_entry_set_mtime)                                                                                         \
  DO(archive_entry_set_pathname)                                                                                      \
  DO(archive_entry_set_size)                                                                                          \
  DO(archive_entry_set_symlink)                                                                                       \
  DO(archive_entry_size)                                                                                              \
  DO(archive_entry_symlink)                                                                                           \
  DO(archive_entry_uid)                                                                                               \
  DO(archive_entry_xattr_next)                                                                                        \
  DO(archive_entry_xattr_reset)                                                                                       \
  DO(archive_error_string)                                                                                            \
  DO(archive_read_append_filter)                                                                                      \
  DO(archive_read_data)                                                                                               \
  DO(archive_read_data_block)                                                                                         \
  DO(archive_read_free)                                                                                               \
  DO(archive_read_new)                                                                                                \
  DO(archive_read_next_header)                                                                                        \
  DO(archive_read_open)                                                                                               \
  DO(archive_read_set_seek_callback)                                                                                  \
  DO(archive_read_support_format_empty)                                                                               \
  DO(archive_read_support_format_raw)                                                                                 \
  DO(archive_read_support_format_tar)                                                                                 \
  DO(archive_read_support_format_zip)                                                                                 \
  DO(archive_write_close)                                                                                             \
  DO(archive_write_data)                                                                                              \
  DO(archive_write_free)                                                                                              \
  DO(archive_write_header)                                                                                            \
  DO(archive_write_new)                                                                                               \
  DO(archive_write_open_fd)                                                                                           \
  DO(archive_write_set_format_gnutar)
#include "../lazy_library.h"

#include <locale.h>
#include <stdbool.h>

LAZY_HIDDEN void serai_archive_load(void);
void serai_archive_load(void) { lazy_load_or_exit(); }

const char *serai_archive_try_load(void);
const char *serai_archive_try_load(void) { return lazy_try_load(); }

static pthread_once_t locale_once = PTHREAD_ONCE_INIT;
static locale_t utf8_locale;
static void make_locale(void) { utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0); }

void serai_archive_use_utf8(bool wanted);
void serai_archive_use_utf8(bool wanted) {
  if (wanted) pthread_once(&locale_once, make_locale);
  uselocale(wanted && utf8_locale ? utf8_locale : LC_GLOBAL_LOCALE);
}
