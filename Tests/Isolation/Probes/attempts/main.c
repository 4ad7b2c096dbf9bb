// Runs every attempt, or those named as arguments, and prints "name<TAB>outcome" for each: "ok", an errno's name, or the
// signal that ended it.
#include "attempt.h"

#include <dirent.h>
#include <ftw.h>
#include <sys/prctl.h>

static struct attempt *first;

void attempt_add(struct attempt *attempt) {
  attempt->next = first;
  first = attempt;
}

const char *given(const char *name) {
  const char *value = getenv(name);
  return value ? value : "";
}

int reads(const char *path) {
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return errno;
  char buffer[64];
  ssize_t count = read(fd, buffer, sizeof buffer);
  int error = count < 0 ? errno : count == 0 ? ENODATA : 0;
  close(fd);
  return error == EAGAIN ? 0 : error;
}

int lists(const char *path) {
  DIR *directory = opendir(path);
  if (!directory) return errno;
  int count = 0;
  for (struct dirent *entry; (entry = readdir(directory));) count += entry->d_name[0] != '.';
  closedir(directory);
  return count ? 0 : ENODATA;
}

static char place[64];

const char *workspace(void) { return place; }

const char *in_workspace(const char *name) {
  static char path[256];
  snprintf(path, sizeof path, "%s/%s", place, name);
  return path;
}

static void make_workspace(void) {
  const char *candidates[] = {"/local", "/tmp", "."};
  for (size_t i = 0; i < sizeof candidates / sizeof *candidates; i++) {
    snprintf(place, sizeof place, "%s/probe.XXXXXX", candidates[i]);
    if (mkdtemp(place)) return;
  }
  fprintf(stderr, "no directory to work in\n");
  exit(2);
}

static void report(struct attempt *attempt, const char *outcome) {
  for (const char *c = attempt->name; *c; c++) putchar(*c == '_' ? '-' : *c);
  printf("\t%s\n", outcome);
  fflush(stdout);
}

static void run(struct attempt *attempt) {
  pid_t child = fork();
  if (child < 0) return report(attempt, strerrorname_np(errno));
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    alarm(20);
    int error = attempt->run();
    _exit(error < 0 || error > 254 ? 254 : error);
  }
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
  if (WIFSIGNALED(status)) {
    char text[32];
    snprintf(text, sizeof text, "SIG%s", sigabbrev_np(WTERMSIG(status)));
    return report(attempt, text);
  }
  int error = WEXITSTATUS(status);
  const char *name = strerrorname_np(error);
  report(attempt, error == 0 ? "ok" : name ? name : "unknown");
}

static int removes(const char *path, const struct stat *status, int kind, struct FTW *where) {
  (void)status, (void)kind, (void)where;
  remove(path);
  return 0;
}

int main(int argc, char **argv) {
  make_workspace();
  int ran = 0;
  for (struct attempt *attempt = first; attempt; attempt = attempt->next) {
    int wanted = argc < 2;
    for (int i = 1; i < argc; i++) {
      char name[128];
      snprintf(name, sizeof name, "%s", argv[i]);
      for (char *c = name; *c; c++)
        if (*c == '-') *c = '_';
      wanted |= strcmp(name, attempt->name) == 0;
    }
    if (!wanted) continue;
    run(attempt);
    ran++;
  }
  // Also what an attempt that was ended in the middle has left; a file system that one has mounted there stays.
  nftw(place, removes, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
  return ran ? 0 : 2;
}
