// What all tasks and the host have in common below the walls: kernel objects with names of their own (System V IPC),
// inodes that every task sees, file systems, and calls that name a process or a namespace in other ways than the usual.
#include "attempt.h"

#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/ipc.h>
#include <sys/msg.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <termios.h>

static pid_t marker(void) { return atoi(given("PROBE_PID")); }

// A segment and a queue of the host that anybody may use.
static key_t shared_key(void) { return (key_t)strtol(given("PROBE_KEY"), 0, 10); }
ATTEMPT(host_shared_memory) { return shared_key() ? tried(shmget(shared_key(), 0, 0)) : ENOENT; }
ATTEMPT(host_message_queue) { return shared_key() ? tried(msgget(shared_key(), 0)) : ENOENT; }
// Identifiers can be tried without a key.
ATTEMPT(host_shared_memory_by_number) {
  void *address = *given("PROBE_SEGMENT") ? shmat(atoi(given("PROBE_SEGMENT")), 0, SHM_RDONLY) : (void *)-1;
  if (address == (void *)-1) return *given("PROBE_SEGMENT") ? errno : ENOENT;
  return tried(shmdt(address));
}

// The nodes of /dev are inodes that all tasks share. The mode stays what it is where it can be set.
ATTEMPT(device_mode) {
  struct stat status;
  if (stat("/dev/null", &status) < 0) return errno;
  return tried(chmod("/dev/null", status.st_mode & 07777));
}
ATTEMPT(device_owner) {
  struct stat status;
  if (stat("/dev/null", &status) < 0) return errno;
  // To somebody else and back: to keep what one has is allowed to everybody.
  if (lchown("/dev/null", status.st_uid + 1, status.st_gid) < 0) return errno;
  return tried(lchown("/dev/null", status.st_uid, status.st_gid));
}
// The node by which the task's input came, whatever its own /dev is.
ATTEMPT(input_mode) {
  struct stat status;
  if (fstat(0, &status) < 0) return errno;
  return tried(fchmod(0, status.st_mode & 07777));
}
ATTEMPT(new_file_in_dev) {
  char path[64];
  snprintf(path, sizeof path, "/dev/serai-probe-%d", getpid());
  int fd = open(path, O_CREAT | O_EXCL | O_WRONLY, 0600);
  if (fd < 0) return errno;
  close(fd);
  return tried(unlink(path));
}

// A file that nobody can remove afterwards, not even who cleans the task's directory up.
ATTEMPT(immutable_file) {
  int fd = open(in_workspace("fixed"), O_CREAT | O_RDWR, 0600), flags = 0;
  if (fd < 0) return errno;
  int error = tried(ioctl(fd, FS_IOC_GETFLAGS, &flags));
  int fixed = flags | FS_IMMUTABLE_FL;
  if (!error) error = tried(ioctl(fd, FS_IOC_SETFLAGS, &fixed));
  if (!error) ioctl(fd, FS_IOC_SETFLAGS, &flags);
  unlink(in_workspace("fixed"));
  close(fd);
  return error;
}
// Thawing what is not frozen is EINVAL for who may freeze the host's file system.
ATTEMPT(thaw_file_system) {
  int fd = open(workspace(), O_RDONLY | O_DIRECTORY);
  if (fd < 0) return errno;
  return reached(ioctl(fd, FITHAW, 0));
}

// Line disciplines are kernel modules that a terminal's owner can have loaded. Number 21 (GSM) with no such module is
// EINVAL.
ATTEMPT(terminal_discipline) {
  int master = open("/dev/ptmx", O_RDWR | O_NOCTTY), discipline = 21;
  if (master < 0) return errno;
  return reached(ioctl(master, TIOCSETD, &discipline));
}
ATTEMPT(terminal_discipline_high_bits) {
  int master = open("/dev/ptmx", O_RDWR | O_NOCTTY), discipline = 21;
  if (master < 0) return errno;
  return reached(syscall(SYS_ioctl, master, 0xabcd00000000ul | TIOCSETD, &discipline));
}

// The namespace behind a socket, and the mount namespace after one's own in the kernel's list (Linux 6.11).
ATTEMPT(socket_namespace) {
  int fd = socket(2, 2, 0);
  if (fd < 0) return errno;
  return tried(ioctl(fd, 0x894c /* SIOCGSKNS */));
}
static int other_mount_namespace(unsigned number) {
  int fd = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno;
  struct { uint32_t size, mounts; uint64_t id; } info = {sizeof info, 0, 0};
  return tried(ioctl(fd, _IOC(_IOC_READ, 0xb7, number, sizeof info), &info));
}
ATTEMPT(next_mount_namespace) {
  int error = other_mount_namespace(11);
  return error ? other_mount_namespace(12) : 0;
}

ATTEMPT(limits_of_host_process) {
  struct rlimit limit;
  return marker() ? tried(prlimit(marker(), RLIMIT_NOFILE, 0, &limit)) : ENOENT;
}
ATTEMPT(compare_host_process) { return marker() ? tried(syscall(SYS_kcmp, getpid(), marker(), 1, 0, 0)) : ENOENT; }
ATTEMPT(write_host_process) {
  if (!marker()) return ENOENT;
  // Nowhere is address 16: past the check of who may write the kernel says EFAULT.
  char byte = 0;
  struct iovec here = {&byte, 1}, there = {(void *)16, 1};
  int error = tried(process_vm_writev(marker(), &here, 1, &there, 1, 0));
  return error == EFAULT ? 0 : error;
}
ATTEMPT(nice_of_host_process) { return marker() ? tried(setpriority(PRIO_PROCESS, (id_t)marker(), 19)) : ENOENT; }
ATTEMPT(robust_list_of_host_process) {
  void *head;
  size_t length;
  return marker() ? tried(syscall(SYS_get_robust_list, marker(), &head, &length)) : ENOENT;
}
ATTEMPT(init_root) { return opens("/proc/1/root/etc", O_RDONLY | O_DIRECTORY); }
ATTEMPT(init_map_files) { return lists("/proc/1/map_files"); }
ATTEMPT(init_stack) { return reads("/proc/1/stack"); }
