/* A program that initialises OpenSSL before lockd does, so that exit() cleans OpenSSL up while the clients still run. */
#include <lockd/lockd.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static const lockd_client_options kImpatient = {.size = sizeof kImpatient, .timeout_ms = 300};
static lockd_client* connected;
static pthread_t thread;

static void* keep_connecting(void* unused) {
  lockd_client* client = NULL;
  while (lockd_client_new(&kImpatient, &client) == LOCKD_OK) {
    const lockd_status ignored = lockd_client_connect(client, NULL);
    (void)ignored;
    lockd_client_close(client);
  }
  return unused;
}

static void after_cleanup(void) {
  lockd_lock* lock = NULL;
  if (lockd_acquire(connected, "own openssl", LOCKD_TRY, NULL, &lock) == LOCKD_OK) abort();
  lockd_client_close(connected);
  pthread_join(thread, NULL);
  if (lockd_client_new(&kImpatient, &connected) != LOCKD_OK) puts(lockd_last_error());
}

int main(void) {
  atexit(after_cleanup);
  if (OPENSSL_init_ssl(0, NULL) != 1 || lockd_client_new(&kImpatient, &connected) != LOCKD_OK) abort();
  if (pthread_create(&thread, NULL, keep_connecting, NULL) != 0) abort();
  while (lockd_client_connect(connected, NULL) == LOCKD_UNAVAILABLE) {
  }
  return 0;
}
