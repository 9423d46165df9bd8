/* A strict C99 program that tests what the library does to its process. The argument names the case. */
#define _POSIX_C_SOURCE 200809L

#include <lockd/lockd.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXPECT(condition) ((condition) ? (void)0 : fail(__LINE__, #condition))

static void fail(int line, const char* condition) {
  fprintf(stderr, "line %d: %s; the last error is: %s\n", line, condition, lockd_last_error());
  _exit(1);
}

static lockd_client* client;

static void open_client(void) {
  lockd_client_options options = {.size = sizeof options, .ttl_ms = 60000, .timeout_ms = 60000};
  EXPECT(lockd_client_new(&options, &client) == LOCKD_OK);
}

static lockd_lock* take(const char* name) {
  lockd_lock* lock = NULL;
  EXPECT(lockd_acquire(client, name, LOCKD_FOREVER, NULL, &lock) == LOCKD_OK);
  return lock;
}

/* Checks the lock until it is released, so that a fork often happens in the middle of a call. */
static void* keep_checking(void* lock) {
  while (lockd_held(lock)) {
  }
  return NULL;
}

static void check_in_child(lockd_lock* inherited, lockd_cancel* cancel) {
  lockd_lock* lock = NULL;
  EXPECT(!lockd_held(inherited) && strstr(lockd_last_error(), "forked"));
  EXPECT(lockd_acquire(client, "fork/child", LOCKD_FOREVER, NULL, &lock) == LOCKD_CLOSED);
  EXPECT(lockd_cancel_request(cancel) == LOCKD_CLOSED);
  EXPECT(lockd_release(inherited) == LOCKD_LOST);
  EXPECT(lockd_client_close(client) == LOCKD_CLOSED);
  open_client();
  EXPECT(lockd_acquire(client, "fork/parent", LOCKD_TRY, NULL, &lock) == LOCKD_BUSY);
  EXPECT(lockd_release(take("fork/child")) == LOCKD_OK);
  lockd_client_close(client);
  exit(0);
}

static void test_fork(void) {
  lockd_cancel* cancel = NULL;
  pthread_t checker;
  open_client();
  lockd_lock* lock = take("fork/parent");
  EXPECT(lockd_cancel_new(&cancel) == LOCKD_OK);
  EXPECT(pthread_create(&checker, NULL, keep_checking, lock) == 0);
  for (int i = 0; i < 10; ++i) {
    int status = -1;
    if (fork() == 0) check_in_child(lock, cancel);
    EXPECT(wait(&status) > 0 && status == 0);
  }
  EXPECT(lockd_release(lock) == LOCKD_OK);
  pthread_join(checker, NULL);
}

static void report_mask(lockd_lock* lock, void* pipe_end) {
  sigset_t mask;
  (void)lock;
  pthread_sigmask(SIG_BLOCK, NULL, &mask);
  EXPECT(sigismember(&mask, SIGTERM) && !sigismember(&mask, SIGSEGV));
  EXPECT(write(*(int*)pipe_end, "", 1) == 1);
}

/* The program blocks SIGTERM only after the library has started its threads. */
static void test_signals(void) {
  lockd_acquire_options options = {.size = sizeof options, .max_hold_ms = 2000};
  lockd_lock* lock = NULL;
  sigset_t mask;
  int ends[2], number = 0;
  char byte;
  struct sigaction before[32], after;
  for (int i = 1; i < 32; ++i) sigaction(i, NULL, &before[i]);
  open_client();
  EXPECT(pipe(ends) == 0 && lockd_client_connect(client, NULL) == LOCKD_OK);
  EXPECT(lockd_acquire(client, "signals", LOCKD_FOREVER, &options, &lock) == LOCKD_OK);
  pthread_sigmask(SIG_BLOCK, NULL, &mask);
  EXPECT(!sigismember(&mask, SIGTERM));
  sigaddset(&mask, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &mask, NULL);
  EXPECT(lockd_on_loss(lock, report_mask, &ends[1]) == LOCKD_OK);
  kill(getpid(), SIGTERM);
  EXPECT(read(ends[0], &byte, 1) == 1);
  kill(getpid(), SIGTERM);
  EXPECT(lockd_release(lock) == LOCKD_LOST);
  EXPECT(sigwait(&mask, &number) == 0 && number == SIGTERM);
  for (int i = 1; i < 32; ++i) {
    EXPECT(sigaction(i, NULL, &after) == 0 && after.sa_handler == before[i].sa_handler);
  }
}

static void* wait_while_cancelled(void* status) {
  lockd_lock* lock = NULL;
  pthread_cancel(pthread_self());
  *(lockd_status*)status = lockd_acquire(client, "cancel", 50, NULL, &lock);
  pthread_testcancel();
  return NULL;
}

static void test_pthread_cancel(void) {
  pthread_t thread;
  lockd_status status = LOCKD_OK;
  void* result = NULL;
  open_client();
  lockd_lock* lock = take("cancel");
  EXPECT(pthread_create(&thread, NULL, wait_while_cancelled, &status) == 0);
  pthread_join(thread, &result);
  EXPECT(result == PTHREAD_CANCELED && (status == LOCKD_TIMED_OUT || status == LOCKD_UNAVAILABLE));
  lockd_release(lock);
}

/* Every call either works or fails, however few descriptors are left. */
static void test_descriptors(void) {
  lockd_client_options options = {.size = sizeof options, .timeout_ms = 100};
  struct rlimit original, limit;
  getrlimit(RLIMIT_NOFILE, &original);
  limit = original;
  for (limit.rlim_cur = 3; limit.rlim_cur < 8; ++limit.rlim_cur) {
    setrlimit(RLIMIT_NOFILE, &limit);
    lockd_status status = lockd_client_new(&options, &client);
    if (limit.rlim_cur == 3) EXPECT(status == LOCKD_SYSTEM && strstr(lockd_last_error(), "open files"));
    if (status == LOCKD_OK) status = lockd_client_connect(client, NULL);
    EXPECT(status == LOCKD_OK || status == LOCKD_SYSTEM || status == LOCKD_UNAVAILABLE);
    lockd_client_close(client);
  }
  setrlimit(RLIMIT_NOFILE, &original);
  open_client();
  EXPECT(lockd_release(take("descriptors")) == LOCKD_OK);
}

static void* lock_repeatedly(void* unused) {
  for (int i = 0; i < 20; ++i) EXPECT(lockd_release(take("stack")) == LOCKD_OK);
  return unused;
}

static void test_small_stack(void) {
  pthread_t thread;
  pthread_attr_t attributes;
  open_client();
  lock_repeatedly(NULL); /* Lazy binding needs an amount of stack that depends on the processor. */
  pthread_attr_init(&attributes);
  EXPECT(pthread_attr_setstacksize(&attributes, (size_t)sysconf(_SC_THREAD_STACK_MIN)) == 0);
  EXPECT(pthread_create(&thread, &attributes, lock_repeatedly, NULL) == 0);
  pthread_join(thread, NULL);
}

static void lock_at_exit(void) {
  EXPECT(lockd_release(take("exit")) == LOCKD_OK);
  EXPECT(lockd_release(NULL) == LOCKD_INVALID && strstr(lockd_last_error(), "NULL"));
  lockd_client_close(client);
  open_client();
  lockd_lock* lock = take("exit");
  EXPECT(lockd_previous(lock) != LOCKD_END_EXPIRED && lockd_release(lock) == LOCKD_OK);
  lockd_client_close(client);
}

static void test_exit(void) {
  atexit(lock_at_exit);
  open_client();
  EXPECT(lockd_release(take("exit")) == LOCKD_OK && !lockd_held(NULL));
  exit(0);
}

int main(int argc, char** argv) {
  static const struct {
    const char* name;
    void (*run)(void);
  } cases[] = {{"fork", test_fork}, {"signals", test_signals}, {"pthread_cancel", test_pthread_cancel},
               {"descriptors", test_descriptors}, {"small_stack", test_small_stack}, {"exit", test_exit}};
  for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof cases[0]; ++i) {
    if (strcmp(argv[1], cases[i].name) != 0) continue;
    cases[i].run();
    return lockd_client_close(client);
  }
  return 2;
}
