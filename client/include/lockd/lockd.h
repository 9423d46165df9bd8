// The C API of lockd, for C99, C++ and the foreign function interfaces of other languages. Compile
// and link with `pkg-config --cflags --libs lockd-c`. docs/c.md has a complete example.
//
//   lockd_lock* lock;
//   if (lockd_acquire(client, "invoices", 5000, NULL, &lock) != LOCKD_OK) Fail(lockd_last_error());
//   while (lockd_held(lock) && HasWork()) Write(lockd_token(lock));
//   lockd_release(lock);
//
// Handles. Each client, lock and cancel object is freed by one function, in any order and on any
// thread. A handle is a number, not an address. If it is NULL, already freed or of another type,
// the call fails with LOCKD_INVALID, even if another thread frees it at the same moment.
//
// Strings end with a zero byte. The library copies strings, options and claims during the call.
//
// Options. Fill the structure with zeros, and set `size` to its sizeof. Zero or NULL selects the
// default of each field, and a NULL pointer selects all defaults. Later versions add fields only at
// the end. An older library rejects options that it does not know, unless they are zero.
//
// Processes. A forked child has none of its parent's locks: its inherited handles fail at once, and
// freeing them does not affect the parent. The child may create clients of its own. The library
// installs no signal handler, and its threads block all signals except faults. No function is
// async-signal-safe, is interrupted by a signal, or is a cancellation point of pthread_cancel.
//
// Threading: any thread may call any function with any handle, also from a callback.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCKD_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCKD_H_

#include <stddef.h>
#include <stdint.h>

#ifdef __GNUC__
#define LOCKD_MUST_CHECK __attribute__((warn_unused_result))
#else
#define LOCKD_MUST_CHECK
#endif

#ifdef __cplusplus
extern "C" {
#endif
// NOLINTBEGIN(readability-identifier-naming): these names follow the conventions of C.

typedef struct lockd_client lockd_client;
typedef struct lockd_lock lockd_lock;
typedef struct lockd_cancel lockd_cancel;

// ---- Errors

// Later versions may add values. Treat every value except LOCKD_OK as a failure.
typedef int lockd_status;
enum {
  LOCKD_OK = 0,
  LOCKD_BUSY = 1,         // the wait was LOCKD_TRY, and the lock is not available
  LOCKD_TIMED_OUT = 2,    // the wait is over
  LOCKD_CANCELLED = 3,    // by lockd_cancel_request
  LOCKD_UNAVAILABLE = 4,  // the cluster could not be reached, or did not reply in time
  LOCKD_LOST = 5,         // the lock has ended without a release
  LOCKD_LIMIT = 6,        // a limit or quota is reached; try again later
  LOCKD_INVALID = 7,      // an argument or option is wrong, so the call can never succeed
  LOCKD_DEADLOCK = 8,     // the call would wait for itself
  LOCKD_DENIED = 9,       // the cluster's policy forbids it
  LOCKD_CLOSED = 10,      // the client was closed during the call, or belongs to the parent process
  LOCKD_SYSTEM = 11       // the process is out of memory, threads or file descriptors
};

// Returns a human-readable message for the last failed call of this thread, or "" if there was
// none. The string is valid until the thread calls another function of this library, or ends.
const char* lockd_last_error(void);
// Returns a constant string, such as "timed out".
const char* lockd_status_name(lockd_status status);
// Returns the version of the library, such as "0.9.0".
const char* lockd_version(void);

// ---- Cancelling

// A cancel object ends the waits of all calls that receive it, now or later. It cannot be reset.
LOCKD_MUST_CHECK lockd_status lockd_cancel_new(lockd_cancel** cancel);
// Returns without waiting for those calls. Locks that they have already returned stay held.
lockd_status lockd_cancel_request(lockd_cancel* cancel);
// Calls that use the object keep waiting. Does nothing if `cancel` is NULL.
lockd_status lockd_cancel_free(lockd_cancel* cancel);

// ---- Clients

// Receives one line without a line break, which is valid during the call.
typedef void (*lockd_warning_callback)(const char* text, void* context);

typedef struct lockd_client_options {
  size_t size;
  // "host:port,host:port,...". The default is $LOCKD_ENDPOINTS, or else 127.0.0.1:7420.
  const char* endpoints;
  // Paths of files, which are read again to reconnect. Each default is the environment variable
  // in the comment, and "" means no file. With a CA, the client uses only TLS.
  const char* authority;    // LOCKD_AUTHORITY: the CA certificate (PEM)
  const char* certificate;  // LOCKD_CERTIFICATE: identifies the client (PEM)
  const char* key;          // LOCKD_KEY: the private key of that certificate (PEM)
  const char* token_file;   // LOCKD_TOKEN_FILE: an access token, used instead of the certificate
  // Shown by `lockctl get`. The default is the host name and the process id.
  const char* owner;
  // The session and its locks end this long after the last keep-alive; 1 s to 1 h, default 10 s.
  int64_t ttl_ms;
  // The session ends this long after its connection has closed. At least 3 s; default off.
  int64_t grace_ms;
  // How long a call that does not wait for a lock waits for its reply; default 5 s.
  int64_t timeout_ms;
  // Receives the warnings that would otherwise go to stderr, such as that of a lost lock. It runs on a
  // thread of the library, as the notifications below do, and lockd_client_close waits for it.
  lockd_warning_callback on_warning;
  void* warning_context;
  // Has no effect. The next holder of a revoked lock always waits until lockd_release, for at most the TTL.
  int64_t confirms_revocation_at_release;
} lockd_client_options;

// Creates a client and loads its TLS files, without using the network. Sets `*client` to NULL on
// failure. The client opens a session when it needs one, renews it in the background, and opens a
// new one after a loss.
LOCKD_MUST_CHECK lockd_status lockd_client_new(const lockd_client_options* options,
                                               lockd_client** client);
// Opens the session now, which shows a wrong address or credential before the first acquire. Waits
// for at most timeout_ms. `cancel` may be NULL.
LOCKD_MUST_CHECK lockd_status lockd_client_connect(lockd_client* client, lockd_cancel* cancel);
// Closes the session and frees the handle. Calls that are waiting fail with LOCKD_CLOSED. Release all
// locks first. Any that remain are lost and pass on only after the TTL, and lockd_release must still
// free them. Waits at most 1 s for the cluster, and
// then for the client's callbacks, unless it is called from one. Does nothing if `client` is NULL.
lockd_status lockd_client_close(lockd_client* client);

// ---- Acquiring and releasing

// Special values of wait_ms. A negative value is invalid.
#define LOCKD_TRY INT64_C(0)
#define LOCKD_FOREVER INT64_MAX

// docs/concepts.md explains which modes are compatible.
typedef int lockd_mode;
enum {
  LOCKD_EXCLUSIVE = 0,
  LOCKD_SHARED = 1,
  LOCKD_UPDATE = 2,  // allows readers, but no second updater
  LOCKD_INTENT_SHARED = 3,
  LOCKD_INTENT_EXCLUSIVE = 4,
  LOCKD_SHARED_INTENT_EXCLUSIVE = 5,
  LOCKD_PERMITS = 6  // implied by `permits` and `of`
};

typedef struct lockd_acquire_options {
  size_t size;
  lockd_mode mode;
  // Requests `permits` of a semaphore that has `of` permits.
  uint64_t permits;
  uint64_t of;
  // The cluster ends the hold after this long.
  int64_t max_hold_ms;
  // The lock is not granted again until this long after the grant, even if it is released earlier.
  int64_t at_least_ms;
  // If the hold ends without a release, the lock is not granted again for this long.
  int64_t lock_delay_ms;
  // Visible to every client that reads the lock, for example the address of an elected leader.
  const char* value;
  lockd_cancel* cancel;
} lockd_acquire_options;

// One name of lockd_acquire_all. This structure never grows.
typedef struct lockd_claim {
  const char* name;
  lockd_mode mode;
  uint64_t permits;
  uint64_t of;
} lockd_claim;

// Waits for the lock for at most wait_ms, plus 0.5 s for the reply. LOCKD_TRY waits only for the
// reply. On failure, sets `*lock` to NULL and leaves nothing held or queued.
//
// Locks are not re-entrant. If the calling thread has acquired a conflicting lock through this
// client, and no thread releases it within 10 s, LOCKD_FOREVER ends with LOCKD_DEADLOCK.
LOCKD_MUST_CHECK lockd_status lockd_acquire(lockd_client* client, const char* name, int64_t wait_ms,
                                            const lockd_acquire_options* options,
                                            lockd_lock** lock);
// Acquires 1 to 128 names as one lock with one token: all of them, or none. Each claim has its own
// mode, so `mode`, `permits` and `of` in the options must be zero.
LOCKD_MUST_CHECK lockd_status lockd_acquire_all(lockd_client* client, const lockd_claim* claims,
                                                size_t count, int64_t wait_ms,
                                                const lockd_acquire_options* options,
                                                lockd_lock** lock);
// Changes the mode of a lock with one name and no permits. An upgrade waits for the other holders,
// and gives the lock a new token. On failure the mode is unchanged. Without a connection, a timeout
// or cancellation takes effect only when the outcome is certain. `cancel` may be NULL.
LOCKD_MUST_CHECK lockd_status lockd_convert(lockd_lock* lock, lockd_mode mode, int64_t wait_ms,
                                            lockd_cancel* cancel);
// Makes the lock belong to no thread. Call it before you pass the handle to another thread or task.
// The caller can then wait for the same name without LOCKD_DEADLOCK.
lockd_status lockd_hand_on(lockd_lock* lock);
// Releases the lock and frees the handle, whatever the result. Returns LOCKD_LOST if the lock may
// have ended earlier, which includes a session that is lost before the reply arrives. Otherwise
// returns LOCKD_UNAVAILABLE after timeout_ms without a reply; the release then continues in the
// background. A lockd_convert that is waiting for this lock ends with LOCKD_CANCELLED.
lockd_status lockd_release(lockd_lock* lock);

// ---- Checking. These functions do not use the network.

// Returns 1 if the lock is certainly held at this moment. Otherwise returns 0, and lockd_last_error
// gives the reason. A lost lock stays lost.
LOCKD_MUST_CHECK int lockd_held(const lockd_lock* lock);
// Returns how long the lock is certainly held without another renewal, or 0 if it is not held.
LOCKD_MUST_CHECK int64_t lockd_safe_ms(const lockd_lock* lock);
// Returns the fencing token, also after a loss. Returns 0 if the handle is not valid.
LOCKD_MUST_CHECK uint64_t lockd_token(const lockd_lock* lock);
// Returns the smallest token among the holders at the time of the grant, or 0 if the handle is not
// valid. A resource needs it if the lock can have several holders.
LOCKD_MUST_CHECK uint64_t lockd_fence_floor(const lockd_lock* lock);

typedef int lockd_end;
enum {
  LOCKD_END_RELEASED = 0,
  LOCKD_END_EXPIRED = 1,
  LOCKD_END_DISCONNECTED = 2,
  LOCKD_END_REVOKED = 3,
  LOCKD_END_MAX_HOLD = 4,
  LOCKD_END_UNKNOWN = 5  // also if the handle is not valid
};
// Returns how the previous writer's hold ended. After any result except LOCKD_END_RELEASED, its
// holder may have left work unfinished.
LOCKD_MUST_CHECK lockd_end lockd_previous(const lockd_lock* lock);

// ---- Notifications
//
// A callback runs at most once, on a thread of the library. If the event has already happened, it
// runs in the calling thread, before the function that sets it returns. It may block, and callbacks
// of different events may then overlap. It must return normally, without an exception or longjmp.
//
// A lock has one callback of each kind. A new one replaces the old one, and NULL removes it.
// lockd_release removes both. A removal waits until the old callback has returned, so `context` may
// be freed afterwards, and the caller must not hold a mutex that the callback needs. A removal from
// inside any callback does not wait.
typedef void (*lockd_callback)(lockd_lock* lock, void* context);

// The callback runs when the lock is lost. It may start after lockd_held begins to return 0.
LOCKD_MUST_CHECK lockd_status lockd_on_loss(lockd_lock* lock, lockd_callback callback,
                                            void* context);
// The callback runs when half of the time to the session's deadline has passed without a reply from
// the cluster, or when the session ends. It does not report a recovery or a later jeopardy.
LOCKD_MUST_CHECK lockd_status lockd_on_jeopardy(lockd_lock* lock, lockd_callback callback,
                                                void* context);

typedef int lockd_state;
enum { LOCKD_STATE_HEALTHY = 0, LOCKD_STATE_JEOPARDY = 1, LOCKD_STATE_LOST = 2 };
typedef void (*lockd_state_callback)(lockd_lock* lock, lockd_state state, void* context);
// Unlike the others, this callback runs at every change, in order and one call at a time: jeopardy,
// healthy after each recovery, and lost as the last.
LOCKD_MUST_CHECK lockd_status lockd_on_change(lockd_lock* lock, lockd_state_callback callback,
                                              void* context);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif
#undef LOCKD_MUST_CHECK

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCKD_H_
