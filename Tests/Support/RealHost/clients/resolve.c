// Looks all arguments up at once, and prints each with its address or "none". The other clients do the same.
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>

static void *resolve(void *name) {
  struct addrinfo *found;
  char address[64] = "none";
  if (getaddrinfo(name, NULL, NULL, &found) == 0) {
    getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);
  }
  printf("%s %s\n", (char *)name, address);
  return NULL;
}

int main(int count, char **names) {
  pthread_t threads[count];
  for (int i = 1; i < count; i++) {
    if (pthread_create(&threads[i], NULL, resolve, names[i]) != 0) return 1;
  }
  for (int i = 1; i < count; i++) pthread_join(threads[i], NULL);
  return 0;
}
