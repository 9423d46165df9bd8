// A program written against the C library of release 60d6f0d. It calls every function, and checks
// the effect of the options, so that a moved field shows.
//
//   client                   takes locks at the node that the LOCKD_ variables describe
//   client ENDPOINT SILENT   passes addresses and credentials as options; see c.txt
#define _POSIX_C_SOURCE 200809L
#include <lockd/lockd.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 30000
#define CHECK(condition) check(condition, #condition, __LINE__)
#define OK(call) CHECK((call) == LOCKD_OK)
#define OPTIONS(...) (&(lockd_acquire_options){.size = sizeof(lockd_acquire_options), __VA_ARGS__})

static void check(int is_true, const char* condition, int line) {
  if (is_true) return;
  fprintf(stderr, "client.c:%d: %s; last error: %s\n", line, condition, lockd_last_error());
  _Exit(1);
}

// Returns whether the JSON of a lockctl command has this key with this value.
static int shows(const char* command, const char* key, const char* value) {
  char line[256];
  snprintf(line, sizeof line, "lockctl %s --json --timeout 30s | grep -Eq '\"%s\": *\"?%s([\",}]|$)'",
           command, key, value);
  return system(line) == 0;
}

static void constants(void) {
  const int statuses[] = {LOCKD_OK, LOCKD_BUSY, LOCKD_TIMED_OUT, LOCKD_CANCELLED, LOCKD_UNAVAILABLE,
      LOCKD_LOST, LOCKD_LIMIT, LOCKD_INVALID, LOCKD_DEADLOCK, LOCKD_DENIED, LOCKD_CLOSED, LOCKD_SYSTEM};
  const int ends[] = {LOCKD_END_RELEASED, LOCKD_END_EXPIRED, LOCKD_END_DISCONNECTED,
      LOCKD_END_REVOKED, LOCKD_END_MAX_HOLD, LOCKD_END_UNKNOWN};
  for (int i = 0; i < 12; ++i) CHECK(statuses[i] == i && strlen(lockd_status_name(i)) > 0);
  for (int i = 0; i < 6; ++i) CHECK(ends[i] == i);
  CHECK(strlen(lockd_version()) > 0);
}

static void exclusion(lockd_client* client, lockd_client* other) {
  lockd_lock *lock = NULL, *second = NULL;
  OK(lockd_acquire(client, "a", LOCKD_FOREVER, OPTIONS(.value = "here"), &lock));
  CHECK(lockd_held(lock) == 1 && lockd_safe_ms(lock) > 0 && lockd_safe_ms(lock) <= 60000);
  CHECK(lockd_fence_floor(lock) == lockd_token(lock) && lockd_previous(lock) == LOCKD_END_RELEASED);
  CHECK(shows("get a", "value", "here") && shows("get a", "owner_id", "shop"));
  CHECK(shows("sessions", "ttl_ms", "60000") && shows("sessions", "grace_ms", "40000"));
  CHECK(lockd_acquire(other, "a", LOCKD_TRY, NULL, &second) == LOCKD_BUSY && second == NULL);
  CHECK(strlen(lockd_last_error()) > 0);
  lockd_status status = LOCKD_UNAVAILABLE;  // the result if a busy machine delays the reply
  while (status == LOCKD_UNAVAILABLE) status = lockd_acquire(other, "a", 20, NULL, &second);
  CHECK(status == LOCKD_TIMED_OUT);

  lockd_cancel* cancel = NULL;
  OK(lockd_cancel_new(&cancel));
  OK(lockd_cancel_request(cancel));
  CHECK(lockd_acquire(other, "a", WAIT_MS, OPTIONS(.cancel = cancel), &second) == LOCKD_CANCELLED);
  OK(lockd_cancel_free(cancel));
  OK(lockd_release(lock));
  CHECK(lockd_release(lock) == LOCKD_INVALID && lockd_held(lock) == 0);
}

static void modes(lockd_client* client) {
  const lockd_mode values[] = {LOCKD_EXCLUSIVE, LOCKD_SHARED, LOCKD_UPDATE, LOCKD_INTENT_SHARED,
      LOCKD_INTENT_EXCLUSIVE, LOCKD_SHARED_INTENT_EXCLUSIVE};
  const char* names[] = {"exclusive", "shared", "update", "intent-shared", "intent-exclusive",
      "shared-intent-exclusive"};
  lockd_lock* lock = NULL;
  for (int i = 0; i < 6; ++i) {
    OK(lockd_acquire(client, "mode", WAIT_MS, OPTIONS(.mode = values[i]), &lock));
    CHECK(shows("get mode", "mode", names[i]));
    if (values[i] == LOCKD_UPDATE) {
      const uint64_t token = lockd_token(lock);
      OK(lockd_convert(lock, LOCKD_EXCLUSIVE, WAIT_MS, NULL));
      CHECK(lockd_token(lock) > token);
    }
    OK(lockd_release(lock));
  }
  OK(lockd_acquire(client, "pool", WAIT_MS, OPTIONS(.permits = 2, .of = 3), &lock));
  CHECK(shows("get pool", "permits", "2") && shows("get pool", "of", "3"));
  OK(lockd_release(lock));

  const lockd_claim claims[] = {{"source", LOCKD_SHARED, 0, 0}, {"pool", LOCKD_PERMITS, 4, 5}};
  OK(lockd_acquire_all(client, claims, 2, WAIT_MS, NULL, &lock));
  CHECK(shows("get source", "mode", "shared") && shows("get pool", "permits", "4"));
  OK(lockd_release(lock));

  OK(lockd_acquire(client, "daily", WAIT_MS, OPTIONS(.at_least_ms = 3600000), &lock));
  OK(lockd_release(lock));
  CHECK(shows("get daily", "status", "delayed"));
}

static void notify(lockd_lock* lock, void* semaphore) {
  CHECK(lockd_token(lock) > 0 && sem_post(semaphore) == 0);
}

static void loss(lockd_client* client) {
  lockd_lock* lock = NULL;
  OK(lockd_acquire(client, "lost", WAIT_MS, OPTIONS(.max_hold_ms = 20000, .lock_delay_ms = 1), &lock));
  CHECK(lockd_safe_ms(lock) > 1 && lockd_safe_ms(lock) <= 20000);
  sem_t events;
  CHECK(sem_init(&events, 0, 0) == 0);
  OK(lockd_on_loss(lock, notify, &events));
  OK(lockd_on_jeopardy(lock, notify, &events));
  CHECK(system("lockctl session end --now $(lockctl get lost --json |"
               " grep -o '\"session_id\": *\"[0-9]*' | head -n 1 | tr -cd 0-9)") == 0);
  CHECK(sem_wait(&events) == 0 && sem_wait(&events) == 0);
  CHECK(lockd_held(lock) == 0 && lockd_safe_ms(lock) == 0 && lockd_release(lock) == LOCKD_LOST);
  OK(lockd_acquire(client, "lost", WAIT_MS, NULL, &lock));
  CHECK(lockd_previous(lock) == LOCKD_END_REVOKED);
  OK(lockd_release(lock));
}

static lockd_client* new_client(lockd_client_options options) {
  lockd_client* client = NULL;
  options.size = sizeof options;
  OK(lockd_client_new(&options, &client));
  return client;
}

static void act_as_billing(const char* endpoints, lockd_client_options options) {
  options.endpoints = endpoints;
  options.authority = "tls/authority.crt";
  lockd_client* client = new_client(options);
  lockd_lock* lock = NULL;
  CHECK(lockd_acquire(client, "shop/1", WAIT_MS, NULL, &lock) == LOCKD_DENIED);
  OK(lockd_acquire(client, "billing/1", WAIT_MS, NULL, &lock));
  OK(lockd_release(lock));
  OK(lockd_client_close(client));
}

int main(int argc, char** argv) {
  if (argc == 3) {
    act_as_billing(argv[1], (lockd_client_options){.certificate = "tls/billing-1.crt", .key = "tls/billing-1.key"});
    act_as_billing(argv[1], (lockd_client_options){.token_file = "cron.token"});
    lockd_client* silent = new_client((lockd_client_options){.endpoints = argv[2], .timeout_ms = 100});
    CHECK(lockd_client_connect(silent, NULL) == LOCKD_UNAVAILABLE);
    OK(lockd_client_close(silent));
    return 0;
  }
  lockd_client* client = new_client(
      (lockd_client_options){.owner = "shop", .ttl_ms = 60000, .grace_ms = 40000, .timeout_ms = WAIT_MS});
  lockd_client* other = NULL;
  OK(lockd_client_new(NULL, &other));
  OK(lockd_client_connect(client, NULL));
  constants();
  exclusion(client, other);
  modes(client);
  loss(client);
  OK(lockd_client_close(other));
  OK(lockd_client_close(client));
  return 0;
}
