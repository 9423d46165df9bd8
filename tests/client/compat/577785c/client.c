// A program that uses what release 577785c added to the C library.
#define _POSIX_C_SOURCE 200809L
#include <lockd/lockd.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(condition) check(condition, #condition, __LINE__)
#define OK(call) CHECK((call) == LOCKD_OK)

static void check(int is_true, const char* condition, int line) {
  if (is_true) return;
  fprintf(stderr, "client.c:%d: %s; last error: %s\n", line, condition, lockd_last_error());
  _Exit(1);
}

static void* work(void* lock) {
  CHECK(lockd_held(lock));
  OK(lockd_release(lock));
  return NULL;
}

int main(void) {
  lockd_client* client = NULL;
  lockd_lock *first = NULL, *second = NULL;
  pthread_t worker;
  OK(lockd_client_new(NULL, &client));
  OK(lockd_acquire(client, "a", 30000, NULL, &first));
  OK(lockd_hand_on(first));
  CHECK(pthread_create(&worker, NULL, work, first) == 0);
  OK(lockd_acquire(client, "a", 30000, NULL, &second));
  CHECK(pthread_join(worker, NULL) == 0);
  OK(lockd_release(second));
  OK(lockd_client_close(client));
  return 0;
}
