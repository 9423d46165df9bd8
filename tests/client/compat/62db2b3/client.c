// A program that uses what release 62db2b3 added to the C library.
#define _POSIX_C_SOURCE 200809L
#include <lockd/lockd.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(condition) check(condition, #condition, __LINE__)
#define OK(call) CHECK((call) == LOCKD_OK)

static void check(int is_true, const char* condition, int line) {
  if (is_true) return;
  fprintf(stderr, "client.c:%d: %s; last error: %s\n", line, condition, lockd_last_error());
  _Exit(1);
}

static void on_warning(const char* text, void* warned) {
  CHECK(text[0] != '\0');
  sem_post(warned);
}

static void on_change(lockd_lock* lock, lockd_state state, void* lost) {
  if (state == LOCKD_STATE_HEALTHY || state == LOCKD_STATE_JEOPARDY) return;
  CHECK(state == LOCKD_STATE_LOST && !lockd_held(lock));
  sem_post(lost);
}

int main(void) {
  sem_t warned, lost;
  lockd_client* client = NULL;
  lockd_lock* lock = NULL;
  const lockd_client_options options = {.size = sizeof(options), .ttl_ms = 600000, .timeout_ms = 30000, .on_warning = on_warning,
                                        .warning_context = &warned, .confirms_revocation_at_release = 1};
  CHECK(sem_init(&warned, 0, 0) == 0 && sem_init(&lost, 0, 0) == 0);
  OK(lockd_client_new(&options, &client));
  OK(lockd_acquire(client, "a", 30000, NULL, &lock));
  OK(lockd_on_change(lock, on_change, &lost));
  CHECK(system("lockctl unlock a --timeout 30s") == 0);
  CHECK(sem_wait(&lost) == 0 && sem_wait(&warned) == 0);
  CHECK(system("lockctl lock a --try -- true") != 0);
  CHECK(lockd_release(lock) != LOCKD_OK);
  CHECK(system("lockctl lock a --wait 30s -- true") == 0);
  OK(lockd_client_close(client));
  return 0;
}
