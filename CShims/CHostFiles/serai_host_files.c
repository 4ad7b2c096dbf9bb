#define _GNU_SOURCE
#include "serai_host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <linux/nsfs.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

static int result(long value) { return value < 0 ? -errno : (int)value; }

int serai_directory_events_open(void) {
  return result(fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK | FAN_REPORT_DIR_FID, O_RDONLY));
}

int serai_directory_events_add(int group, const char *path, uint64_t *file_system) {
  struct statfs status;
  if (statfs(path, &status) < 0) return -errno;
  memcpy(file_system, &status.f_fsid, sizeof *file_system);

  uint64_t events = FAN_CREATE | FAN_DELETE | FAN_MOVE | FAN_ATTRIB | FAN_ONDIR;
  return result(fanotify_mark(group, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, events, AT_FDCWD, path));
}

int serai_open_handle(int mount, const void *handle, size_t size) {
  union {
    struct file_handle handle;
    char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
  } aligned = {.bytes = {0}};
  if (size > sizeof aligned) return -EINVAL;

  memcpy(&aligned, handle, size);
  return result(open_by_handle_at(mount, &aligned.handle, O_PATH | O_CLOEXEC));
}

int serai_forget_names(int mount) {
  int context = result(syscall(SYS_fspick, mount, "", FSPICK_CLOEXEC | FSPICK_EMPTY_PATH));
  if (context < 0) return context;

  // Every reconfiguration begins by emptying the cache, and this one changes no option.
  int outcome = result(syscall(SYS_fsconfig, context, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0));
  close(context);

  // An overlay without an upper layer then objects that it was not asked to stay read-only.
  return outcome == -EROFS ? 0 : outcome;
}

int serai_namespace_owner(int namespace_file) { return result(ioctl(namespace_file, NS_GET_USERNS)); }
