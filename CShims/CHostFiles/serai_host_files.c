#define _GNU_SOURCE
#include "serai_host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/fanotify.h>

static int result(int value) { return value < 0 ? -errno : value; }

int serai_changes_open(void) {
  return result(fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK | FAN_REPORT_FID | FAN_UNLIMITED_MARKS, O_RDONLY));
}

int serai_changes_add(int group, int directory, const char *path, bool is_directory) {
  // A write through a mapping shows only when the file is closed.
  uint64_t events = is_directory ? FAN_CREATE | FAN_DELETE | FAN_MOVE | FAN_ONDIR : FAN_MODIFY | FAN_CLOSE_WRITE;
  return result(fanotify_mark(group, FAN_MARK_ADD | FAN_MARK_DONT_FOLLOW, events | FAN_ATTRIB, directory, path));
}

bool serai_changes_include(int group, const char *path) {
  // Removing an event that was never added changes nothing, and fails where there is no mark.
  // SELinux would refuse an event that tells of reads.
  return fanotify_mark(group, FAN_MARK_REMOVE, FAN_MOVE_SELF, AT_FDCWD, path) == 0;
}
