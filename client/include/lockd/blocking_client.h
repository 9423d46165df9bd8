// BlockingClient is the client for programs without an event loop. A background thread sends the
// keep-alives and detects losses, so the program may compute or block for any length of time.
//
//   lockd::BlockingClient client;
//   lockd::AcquireResult result = client.Acquire("resource1", {.wait = 5s});
//   if (!result) return result.ToStatus();
//   storage.Write(data, result.lock.token());        // the result's destructor releases the lock
//
// Client (client.h) has the asynchronous forms of these calls, and describes them in full.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_

#include <chrono>
#include <concepts>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/blocking_session.h>
#include <lockd/blocking_watch.h>
#include <lockd/client.h>
#include <lockd/detail/acquire_forms.h>
#include <lockd/lock_request.h>
#include <lockd/name_ref.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/time_to_wait.h>
#include <lockd/watch.h>

namespace lockd {

class BlockingClient {
 public:
  // Without `options.endpoints`, it reads LOCKD_ENDPOINTS. Throws std::system_error if the process
  // cannot start three more threads.
  explicit BlockingClient(ClientOptions options = {});

  // ---- Locking

  // Acquires the lock. The result holds it until `result.lock` is destroyed or reset. Without
  // `options.wait`, it waits until the lock is free, unless the client has never reached the cluster.
  // After a stop request, it returns kCancelled and leaves nothing held or queued.
  //
  // It blocks for at most `options.wait`, plus 0.5 s each for the replies to the open of the session
  // and to the request. With kTry, each of those may take the operation timeout. The session stays
  // open until the client is destroyed.
  [[nodiscard]] AcquireResult Acquire(NameRef name, AcquireOptions options = {},
                                      const std::stop_token& stop = {}) {
    return Acquire(LockRequest::For(name, options), stop);
  }
  // Takes only a timeout, of any duration type: Acquire("a", 1.5s).
  template <internal::AnyNames Names = internal::AcquireList, typename Rep, typename Period>
  [[nodiscard]] AcquireResult Acquire(const Names& names, std::chrono::duration<Rep, Period> wait,
                                      const std::stop_token& stop = {}) {
    return Acquire(names, AcquireOptions{.wait = lockd::TimeToWait(wait)}, stop);
  }
  // Takes only a stop token: Acquire("a", stop).
  template <internal::AnyNames Names = internal::AcquireList,
            std::same_as<std::stop_token> StopToken>
  [[nodiscard]] AcquireResult Acquire(const Names& names, const StopToken& stop) {
    return Acquire(names, AcquireOptions(), stop);
  }
  // Takes several names as a list or a std::vector<std::string>: Acquire({"a", "b"}). The options
  // apply to every name.
  template <internal::NamesBeyondRef Names = internal::AcquireList>
  [[nodiscard]] AcquireResult Acquire(const Names& names, AcquireOptions options = {},
                                      const std::stop_token& stop = {}) {
    return Acquire(internal::RequestFor(names, options), stop);
  }
  // The general form, for a value, deadlock detection, or names with different modes.
  [[nodiscard]] AcquireResult Acquire(LockRequest request, const std::stop_token& stop = {});

  // These two work as those of BlockingSession.
  SetValueStatus SetValue(const DistributedLock& lock, std::string value,
                          const std::stop_token& stop = {});
  ConvertResult Convert(const DistributedLock& lock, LockMode mode, ConvertOptions options = {},
                        const std::stop_token& stop = {});

  // ---- Reading
  //
  // From here on, a call that waits has a second form that takes a stop token. A stop request has the
  // effect that client.h describes for a cancellation.

  [[nodiscard]] absl::StatusOr<LockRecord> GetLock(std::string name, ReadOptions options = {}) {
    return GetLockOrStop(std::move(name), options, {});
  }
  [[nodiscard]] absl::StatusOr<LockRecord> GetLockOrStop(std::string name, ReadOptions options,
                                                         const std::stop_token& stop);

  [[nodiscard]] absl::StatusOr<std::vector<LockRecord>> ListLocks(std::string prefix,
                                                                  ReadOptions options = {}) {
    return ListLocksOrStop(std::move(prefix), options, {});
  }
  [[nodiscard]] absl::StatusOr<std::vector<LockRecord>> ListLocksOrStop(
      std::string prefix, ReadOptions options, const std::stop_token& stop);

  [[nodiscard]] BlockingWatch Watch(WatchOptions options) const;

  // ---- Explicit sessions (blocking_session.h)

  [[nodiscard]] absl::StatusOr<BlockingSession> OpenSession(SessionOptions options = {}) {
    return OpenSessionOrStop(std::move(options), {});
  }
  [[nodiscard]] absl::StatusOr<BlockingSession> OpenSessionOrStop(SessionOptions options,
                                                                  const std::stop_token& stop);

  [[nodiscard]] absl::StatusOr<BlockingResumedSession> ResumeSession(std::string ticket) {
    return ResumeSessionOrStop(std::move(ticket), {});
  }
  [[nodiscard]] absl::StatusOr<BlockingResumedSession> ResumeSessionOrStop(
      std::string ticket, const std::stop_token& stop);

  // ---- Administration (admin_calls.h). async() has the other calls.

  [[nodiscard]] absl::StatusOr<std::vector<SessionRecord>> ListSessions(ReadOptions options = {}) {
    return ListSessionsOrStop(options, {});
  }
  [[nodiscard]] absl::StatusOr<std::vector<SessionRecord>> ListSessionsOrStop(
      ReadOptions options, const std::stop_token& stop);

  [[nodiscard]] absl::StatusOr<NodeStatus> GetStatus(std::string endpoint,
                                                     ReadOptions options = {}) {
    return GetStatusOrStop(std::move(endpoint), options, {});
  }
  [[nodiscard]] absl::StatusOr<NodeStatus> GetStatusOrStop(std::string endpoint,
                                                           ReadOptions options,
                                                           const std::stop_token& stop);

  // Revokes another client's hold. To release your own, destroy or reset its DistributedLock.
  [[nodiscard]] absl::StatusOr<UnlockRecord> Unlock(std::string name, UnlockOptions options = {}) {
    return UnlockOrStop(std::move(name), std::move(options), {});
  }
  [[nodiscard]] absl::StatusOr<UnlockRecord> UnlockOrStop(std::string name, UnlockOptions options,
                                                          const std::stop_token& stop);

  [[nodiscard]] absl::StatusOr<EndSessionRecord> EndSession(SessionId session,
                                                            EndSessionOptions options = {}) {
    return EndSessionOrStop(session, std::move(options), {});
  }
  [[nodiscard]] absl::StatusOr<EndSessionRecord> EndSessionOrStop(SessionId session,
                                                                  EndSessionOptions options,
                                                                  const std::stop_token& stop);

  // ---- Callbacks and destruction

  // Returns the asynchronous interface of this client.
  //
  // Its completion handlers, StateCallbacks, and stop callbacks on lost(), wanted() and jeopardy() run
  // in order on a separate callback thread. They may block, make blocking calls and destroy the
  // client; keep-alives continue. If a callback delays a stop request for more than about 0.1 s,
  // another thread delivers that request. An exception from a completion handler is reported on
  // stderr. An exception from a stop callback ends the process, as the C++ standard specifies.
  //
  // Outside a callback, a blocking call returns only after the callbacks of earlier results have
  // finished. Because a callback may block, this wait ends after 0.5 s, or after 5 s for
  // BlockingSession::Close. The time counts from the start of the running callback if that was earlier.
  [[nodiscard]] Client& async();

  [[nodiscard]] const std::vector<std::string>& endpoints() const;

  // Closes the open sessions, waits at most one second for the replies, and waits for the remaining
  // callbacks. If one of them starts another asynchronous call, that call's handler is destroyed
  // without being called, so retry loops end.
  //
  // It never releases a lock, because work may still run under it: a session that has holds is left
  // to expire. Locks, sessions and mutexes may outlive the client. They are lost then, and their
  // calls fail at once.
  ~BlockingClient();
  BlockingClient(const BlockingClient&) = delete;
  BlockingClient& operator=(const BlockingClient&) = delete;

 private:
  friend struct internal::Internals;

  std::shared_ptr<internal::BackgroundLoop> loop_;  // first, because the others live in it
  std::shared_ptr<internal::ClientShared> shared_;
  std::shared_ptr<Client> client_;
  std::shared_ptr<void> on_exit_;  // sends the pending releases
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_
