// Both ends of the traffic of proxy.py and private.py, on the address in $PEER or else 127.0.0.1.
//   proxy_load serve PORT              echoes messages and discards streams
//   proxy_load stream PORT SECONDS     prints the bytes per second of one connection
//   proxy_load echo PORT SECONDS       prints the microseconds of each round trip of 64 bytes on one connection
//   proxy_load connect PORT SECONDS    the same with a new connection for each
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { CHUNK = 128 << 10, MESSAGE = 64 };

static struct sockaddr_in address;

static void check(int holds, const char *what) {
  if (holds) return;
  perror(what);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static int new_socket(void) {
  int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  check(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "socket");
  return fd;
}

static int dial(void) {
  int fd = new_socket();
  check(connect(fd, (struct sockaddr *)&address, sizeof address) == 0, "connect");
  return fd;
}

// A stream ends with the byte 'e' and not with a half-close, which Consul's proxy does not pass on.
static void *answer(void *argument) {
  int fd = (int)(intptr_t)argument;
  char bytes[CHUNK];
  for (ssize_t count; (count = recv(fd, bytes, sizeof bytes, 0)) > 0;) {
    if (bytes[0] == 'm') send(fd, bytes, (size_t)count, MSG_NOSIGNAL);
    if (bytes[count - 1] == 'e') send(fd, "e", 1, MSG_NOSIGNAL);
  }
  close(fd);
  return NULL;
}

static void serve(void) {
  int fd = new_socket();
  check(bind(fd, (struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 1024) == 0, "listen");
  for (;;) {
    pthread_t thread;
    int accepted = accept(fd, NULL, NULL);
    check(accepted >= 0, "accept");
    check(pthread_create(&thread, NULL, answer, (void *)(intptr_t)accepted) == 0, "pthread_create");
    pthread_detach(thread);
  }
}

static void stream(double seconds) {
  static char bytes[CHUNK];
  memset(bytes, 's', sizeof bytes);
  int fd = dial();
  double began = now(), sent = 0;
  for (; now() < began + seconds; sent += CHUNK) check(send(fd, bytes, CHUNK, 0) == CHUNK, "send");
  check(send(fd, "e", 1, 0) == 1 && recv(fd, bytes, 1, 0) == 1, "the last byte's answer");
  printf("%f\n", sent / (now() - began));
}

static void round_trips(double seconds, int reconnects) {
  char bytes[MESSAGE];
  memset(bytes, 'm', sizeof bytes);
  int fd = reconnects ? -1 : dial();
  // New connections are limited, so that the ports last.
  int left = reconnects ? 1000 : INT32_MAX;
  for (double end = now() + seconds, began; (began = now()) < end && left > 0; left--) {
    if (reconnects) fd = dial();
    check(send(fd, bytes, MESSAGE, 0) == MESSAGE && recv(fd, bytes, MESSAGE, MSG_WAITALL) == MESSAGE, "round trip");
    printf("%f\n", (now() - began) * 1e6);
    if (reconnects) close(fd);
  }
}

int main(int count, char **arguments) {
  if (count < 3) return 2;
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = getenv("PEER") ? inet_addr(getenv("PEER")) : htonl(INADDR_LOOPBACK);
  address.sin_port = htons((uint16_t)atoi(arguments[2]));
  if (strcmp(arguments[1], "serve") == 0) serve();
  if (count < 4) return 2;
  if (strcmp(arguments[1], "stream") == 0) stream(atof(arguments[3]));
  else round_trips(atof(arguments[3]), strcmp(arguments[1], "connect") == 0);
  return 0;
}
