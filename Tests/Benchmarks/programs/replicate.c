// The floor of a replicated log: no clients, no checksums, no state. A leader sends a batch to its followers over the loopback,
// all write it into a file that was filled before and sync, and the batch counts when a majority has.
//
//   replicate FOLDER SERVERS ENTRIES SECONDS BYTES
//
// Prints what `commits` prints: entries a second, the 50th and 99th percentile of a batch's time in microseconds, and 0 for the
// share of the clients. Status 1 when anything fails.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { LOG = 16 << 20, MOST_SERVERS = 7, MOST_ROUNDS = 1 << 20 };

static char bytes[LOG];
static double times[MOST_ROUNDS];

static void require(int holds, const char *what) {
  if (holds) return;
  perror(what);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static int ascending(const void *left, const void *right) {
  return (*(const double *)left > *(const double *)right) - (*(const double *)left < *(const double *)right);
}

static int open_log(const char *folder) {
  int log = open(folder, O_TMPFILE | O_WRONLY, 0600);
  require(log >= 0 && write(log, bytes, LOG) == LOG && fsync(log) == 0, folder);
  return log;
}

static void store(int log, long round, long size) {
  require(pwrite(log, bytes, size, round % (LOG / size) * size) == size && fdatasync(log) == 0, "write the log");
}

/// Two ends of a TCP connection.
static void connect_pair(int ends[2]) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t length = sizeof address;
  int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  ends[0] = socket(AF_INET, SOCK_STREAM, 0);
  require(bind(listener, &address, length) == 0 && listen(listener, 1) == 0, "listen");
  require(getsockname(listener, &address, &length) == 0 && connect(ends[0], &address, length) == 0, "connect");
  require((ends[1] = accept(listener, NULL, NULL)) >= 0, "accept");
  close(listener);
  for (int end = 0; end < 2; end++) setsockopt(ends[end], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/// Answers each batch with one byte, until the leader has no more.
static void follow(int leader, int log, long size) {
  for (long round = 0; recv(leader, bytes, size, MSG_WAITALL) == size; round++) {
    store(log, round, size);
    require(write(leader, "", 1) == 1, "answer");
  }
  exit(0);
}

int main(int count, char **arguments) {
  require(count == 6, "usage: replicate FOLDER SERVERS ENTRIES SECONDS BYTES");
  int others = atoi(arguments[2]) - 1, entries = atoi(arguments[3]);
  long size = entries * atol(arguments[5]), answered[MOST_SERVERS] = {0}, round = 0;
  require(others >= 0 && others < MOST_SERVERS && size > 0 && size <= LOG, "arguments");
  struct pollfd followers[MOST_SERVERS];
  for (int other = 0; other < others; other++) {
    int ends[2], log = open_log(arguments[1]);
    connect_pair(ends);
    if (fork() == 0) follow(ends[1], log, size);
    close(ends[1]);
    followers[other] = (struct pollfd){.fd = ends[0], .events = POLLIN};
  }
  int log = open_log(arguments[1]);
  double began = now();
  for (; round < MOST_ROUNDS && now() < began + atof(arguments[4]); round++) {
    double sent = now();
    for (int other = 0; other < others; other++) require(write(followers[other].fd, bytes, size) == size, "send");
    store(log, round, size);
    for (int reached = 0; reached < (others + 1) / 2;) {
      require(poll(followers, others, -1) > 0, "poll");
      reached = 0;
      for (int other = 0; other < others; other++) {
        char answers[256];
        long got = followers[other].revents ? read(followers[other].fd, answers, sizeof answers) : 0;
        require(got > 0 || !followers[other].revents, "a follower is gone");
        answered[other] += got;
        reached += answered[other] > round;
      }
    }
    times[round] = (now() - sent) * 1e6;
  }
  double took = now() - began;
  for (int other = 0; other < others; other++) shutdown(followers[other].fd, SHUT_WR);
  while (wait(NULL) > 0) {}
  qsort(times, round, sizeof *times, ascending);
  printf("%.0f %.0f %.0f 0\n", round * entries / took, times[round / 2], times[round * 99 / 100]);
  return 0;
}
