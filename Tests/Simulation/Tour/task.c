// task NAME: the program of every task in the tour. JobShape.swift describes the environment that steers it.
//
// The task "main" sends what it does to witness.py, as TaskObservation in JSON, and takes one-letter orders from it.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { HOOK_MS = 200, CRASH_MS = 300, REQUEST_MS = 500 };
enum order { WORK = 'w', FAIL_CHECK = 'f', CRASH = 'c' };

static int witness;
// A file on the dynamic volume, if the task has that. volume.py looks there for every token that was reported.
static int journal = -1;

static long long now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000ll + time.tv_nsec / 1000000;
}

static const char *setting(const char *name) {
  const char *value = getenv(name);
  return value ? value : "";
}

static void report(const char *event, const char *token) {
  dprintf(witness, "{\"Time\":%lld,\"Event\":\"%s\",\"Token\":\"%s\"}\n", now_ms(), event, token);
}

static _Noreturn void end(const char *event, int status) {
  report(event, "");
  _exit(status);
}

// The host volume holds a file, which tells it from an empty mount point.
static const char *volume_access(void) {
  const char *marker = "../main/volume/marker";
  if (access(marker, F_OK) < 0) return "none";
  return access(marker, W_OK) < 0 ? "ro" : "rw";
}

// A Unix socket reaches the witness also while the node's network is cut.
static void connect_to_witness(void) {
  struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "/run/witness"};
  witness = socket(AF_UNIX, SOCK_STREAM, 0);
  if (connect(witness, (struct sockaddr *)&address, sizeof address) < 0) err(2, "connect to %s", address.sun_path);

  const char *names[] = {"NOMAD_ALLOC_ID", "NOMAD_JOB_ID", "NOMAD_GROUP_NAME", "NOMAD_ALLOC_INDEX",
                         "KIND", "RELEASE", "FLAW", "VALUE", "VOLUME", NULL};
  for (const char **name = names; *name; name++) dprintf(witness, "%s=%s ", *name, setting(*name));
  dprintf(witness, "MOUNT=%s\n", volume_access());
}

static enum order read_order(void) {
  char order;
  if (read(witness, &order, 1) != 1) errx(2, "the witness has gone");
  return order;
}

static void report_start(void) {
  char token[64] = "";
  FILE *file = fopen("data/token", "r");
  if (file) {
    if (!fgets(token, sizeof token, file)) strcpy(token, "unreadable");
    fclose(file);
  }
  report("started", token);
}

static void open_journal(void) {
  if (strcmp(setting("VOLUME"), "movable") != 0) return;

  journal = open("../main/volume/journal", O_WRONLY | O_CREAT | O_APPEND, 0644);
  if (journal < 0) err(2, "open the journal");
}

// The directory may have been deleted under the task. Then nothing was written, and nothing is reported.
static void write_token(const char *occasion) {
  char token[64];
  snprintf(token, sizeof token, "%.8s-%lld-%s", setting("NOMAD_ALLOC_ID"), now_ms(), occasion);

  if (journal >= 0 && dprintf(journal, "%s\n", token) < 0) err(2, "write to the journal");

  FILE *file = fopen("data/token.new", "w");
  if (!file) return;
  fputs(token, file);
  if (fclose(file) == 0 && rename("data/token.new", "data/token") == 0) report("wrote", token);
}

// Like a real server, the task crashes if its port is taken.
static int listen_for_checks(void) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(setting("NOMAD_PORT_http")))};
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(listener, (struct sockaddr *)&address, sizeof address) < 0 || listen(listener, 16) < 0) end("crashed", 1);
  return listener;
}

static void answer_check(int listener, bool is_serving) {
  struct pollfd caller = {.fd = accept(listener, NULL, NULL), .events = POLLIN};
  if (caller.fd < 0) return;

  char request[4096];
  if (poll(&caller, 1, REQUEST_MS) == 1 && read(caller.fd, request, sizeof request) > 0) {
    dprintf(caller.fd, "HTTP/1.0 %s\r\nContent-Length: 0\r\n\r\n", is_serving ? "200 OK" : "503 Service Unavailable");
  }
  close(caller.fd);
}

static int watch_kill_signals(void) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  sigprocmask(SIG_BLOCK, &signals, NULL);
  return signalfd(-1, &signals, 0);
}

// Returns when the kill signal arrives. A crash and the end of batch work exit the process.
static void work(int signals) {
  bool is_batch = strstr(setting("KIND"), "batch") != NULL;
  int shares = is_batch ? atoi(setting("NOMAD_ALLOC_INDEX")) + 1 : 1;
  long long ready_at = now_ms() + shares * atoll(setting("WORK_TIME"));

  enum { SIGNALS, ORDERS, CHECKS, SOURCES };
  struct pollfd sources[SOURCES] = {{signals, POLLIN, 0}, {witness, POLLIN, 0}, {-1, POLLIN, 0}};
  enum order order = read_order();
  if (order == CRASH && poll(&sources[SIGNALS], 1, CRASH_MS) == 1) return;
  if (!is_batch) sources[CHECKS].fd = listen_for_checks();

  bool is_serving = false;
  while (order != CRASH) {
    long long left = ready_at - now_ms();
    if (is_batch && left <= 0) end("finished", 0);

    bool should_serve = left <= 0 && order == WORK;
    if (should_serve != is_serving) report(should_serve ? "beganServing" : "stoppedServing", "");
    is_serving = should_serve;

    poll(sources, SOURCES, left > 0 ? left : -1);
    if (sources[SIGNALS].revents) {
      close(sources[CHECKS].fd);
      return;
    }
    if (sources[ORDERS].revents) order = read_order();
    if (sources[CHECKS].revents) answer_check(sources[CHECKS].fd, is_serving);
  }
  end("crashed", 1);
}

int main(int count, char **arguments) {
  if (count != 2) errx(2, "usage: task main|prestart|sidecar|poststop");
  signal(SIGPIPE, SIG_IGN);
  int signals = watch_kill_signals();

  if (strcmp(arguments[1], "main") != 0) {
    poll(&(struct pollfd){signals, POLLIN, 0}, 1, strcmp(arguments[1], "sidecar") == 0 ? -1 : HOOK_MS);
    return 0;
  }

  if (chdir(setting("NOMAD_ALLOC_DIR")) < 0) err(2, "enter NOMAD_ALLOC_DIR");
  connect_to_witness();
  report_start();
  open_journal();
  write_token("start");
  work(signals);

  report("signalled", "");
  poll(NULL, 0, atoi(setting("STOP_TIME")));
  write_token("stop");
  end("killed", 0);
}
