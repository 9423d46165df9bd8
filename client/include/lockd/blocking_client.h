// BlockingClient is the client for programs without an event loop. A background thread sends the
// keep-alives and detects losses, so the program may compute or block for any length of time.
//
//   lockd::BlockingClient client;
//   lockd::AcquireResult result = client.Acquire("resource1", {.wait = 5s});
//   if (!result) return result.ToStatus();
//   storage.Write(data, result.lock.token());        // the result's destructor releases the lock
//
// Cancellation. Acquire takes a std::stop_token as its last argument. Every other call that waits
// has a second form for that, such as CloseOrStop. A stop request has the effect that session.h and
// client.h describe for the cancellation of the asynchronous call. In particular, a cancelled
// Acquire returns kCancelled and leaves nothing held or queued.
//
// Callbacks. Stop callbacks on lost(), wanted() and jeopardy(), StateCallbacks, and the completion
// handlers of async() run in order on a separate callback thread. They may block, make blocking calls and
// destroy the client; keep-alives continue. If a callback delays a stop request for more than about
// 0.1 s, another thread delivers that request. An exception from a completion handler is reported
// on stderr. An exception from a stop callback ends the process, as the C++ standard specifies.
//
// Outside a callback, a blocking call returns only after the callbacks of earlier results have
// finished. Because a callback may block, this wait ends after 0.5 s, or after 5 s for Close. The
// time counts from the start of the running callback if that was earlier.
//
// Destruction. The destructor closes the open sessions, waits at most one second for the replies,
// and waits for the remaining callbacks. If one of them starts another asynchronous call, that
// call's handler is destroyed without being called, so retry loops end. Locks, sessions and mutexes
// may outlive the client. They are lost then, and their calls fail at once. The destructor never
// releases a lock, because work may still run under it: a session that has holds is left to expire.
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

#include <lockd/client.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/time_to_wait.h>
#include <lockd/watch.h>

namespace lockd {

class BlockingSession {
 public:
  // Creates an empty handle, like one that was moved from. Any call on it aborts the process.
  BlockingSession() = default;

  // Blocks for at most `options.wait`, plus 0.5 s for the reply. With kTry, blocks for at most the
  // operation timeout.
  template <typename = void>  // so that the overload for PointerPair is preferred
  [[nodiscard]] AcquireResult Acquire(std::string name, AcquireOptions options = {}) const {
    return Acquire(std::move(name), options, std::stop_token());
  }
  [[nodiscard]] AcquireResult Acquire(std::string name, AcquireOptions options,
                                      const std::stop_token& stop) const;
  // Takes a string view, or several names as a list or a std::vector<std::string>. The options
  // apply to every name: Acquire({"a", "b"}, {.mode = LockMode::kShared}).
  template <internal::OtherNames Names = internal::AcquireList>
  [[nodiscard]] AcquireResult Acquire(const Names& names, AcquireOptions options = {},
                                      const std::stop_token& stop = {}) const {
    return Acquire(LockRequest::For(names, options), stop);
  }
  // Write LockRequest::For({p, q}) for two names, or std::string(p, q) for one.
  void Acquire(internal::PointerPair, AcquireOptions = {},
               const std::stop_token& = {}) const = delete;
  // Short forms with default options: Acquire("a", 1.5s), Acquire("a", stop).
  template <typename Names = internal::AcquireList, typename Rep, typename Period>
  [[nodiscard]] AcquireResult Acquire(const Names& names, std::chrono::duration<Rep, Period> wait,
                                      const std::stop_token& stop = {}) const {
    return Acquire(names, AcquireOptions{.wait = lockd::TimeToWait(wait)}, stop);
  }
  template <internal::AnyNames Names = internal::AcquireList,
            std::same_as<std::stop_token> StopToken>
  [[nodiscard]] AcquireResult Acquire(const Names& names, const StopToken& stop) const {
    return Acquire(names, AcquireOptions(), stop);
  }
  // The general form, for a value, deadlock detection, or names with different modes.
  [[nodiscard]] AcquireResult Acquire(LockRequest request) const {
    return Acquire(std::move(request), std::stop_token());
  }
  [[nodiscard]] AcquireResult Acquire(LockRequest request, const std::stop_token& stop) const;

  // These block for at most the operation timeout.
  ReleaseStatus Release(DistributedLock lock) const { return ReleaseOrStop(std::move(lock), {}); }
  SetValueStatus SetValue(const DistributedLock& lock, std::string value) const {
    return SetValueOrStop(lock, std::move(value), {});
  }
  absl::Status Close() const { return CloseOrStop({}); }
  // A stop request ends only the wait: the result is kUnavailable, kCancelled or CANCELLED, and the
  // request continues in the background.
  ReleaseStatus ReleaseOrStop(DistributedLock lock, const std::stop_token& stop) const;
  SetValueStatus SetValueOrStop(const DistributedLock& lock, std::string value,
                                const std::stop_token& stop) const;
  absl::Status CloseOrStop(const std::stop_token& stop) const;

  // See DistributedLock::Convert. If no leader replies, these block until the session is lost, even
  // after a stop request, because the mode of the lock is unknown until then.
  ConvertResult Convert(const DistributedLock& lock, LockMode mode,
                        ConvertOptions options = {}) const {
    return ConvertOrStop(lock, mode, std::move(options), {});
  }
  ConvertResult ConvertOrStop(const DistributedLock& lock, LockMode mode, ConvertOptions options,
                              const std::stop_token& stop) const;
  // See Session::WriteTicket. It does not wait for the cluster.
  [[nodiscard]] absl::StatusOr<std::string> WriteTicket() const;

  [[nodiscard]] SessionId id() const { return session_.id(); }
  [[nodiscard]] ClusterId cluster_id() const { return session_.cluster_id(); }
  [[nodiscard]] SessionState state() const { return session_.state(); }
  [[nodiscard]] SessionValidity validity() const { return session_.validity(); }
  [[nodiscard]] std::stop_token lost() const { return session_.lost(); }
  [[nodiscard]] std::stop_token jeopardy() const { return session_.jeopardy(); }
  [[nodiscard]] const Session& async() const { return session_; }

 private:
  friend class BlockingClient;
  friend struct internal::Internals;
  explicit BlockingSession(Session session) : session_(std::move(session)) {}
  Session session_;
};

// The result of BlockingClient::ResumeSession.
struct BlockingResumedSession {
  BlockingSession session;
  std::vector<DistributedLock> locks;
};

// A stream of lock events. See watch.h.
class BlockingWatch {
 public:
  // Creates an empty handle, like one that was moved from. Next aborts the process.
  BlockingWatch() = default;

  // Blocks until the next event. Returns DeadlineExceeded if there is none within `wait`, and
  // Cancelled after a stop request. The watch remains usable in both cases.
  [[nodiscard]] absl::StatusOr<LockEvent> Next(
      std::chrono::milliseconds wait = kWaitWithoutLimit) const {
    return NextOrStop(wait, {});
  }
  [[nodiscard]] absl::StatusOr<LockEvent> NextOrStop(std::chrono::milliseconds wait,
                                                     const std::stop_token& stop) const;
  [[nodiscard]] absl::StatusOr<LockEvent> NextOrStop(const std::stop_token& stop) const {
    return NextOrStop(kWaitWithoutLimit, stop);
  }
  [[nodiscard]] const Watch& async() const { return watch_; }

 private:
  friend class BlockingClient;
  Watch watch_;
};

// Each function is the blocking form of the function of Client with the same name.
class BlockingClient {
 public:
  // Throws std::system_error if the process cannot start three more threads.
  explicit BlockingClient(ClientOptions options = {});
  ~BlockingClient();
  BlockingClient(const BlockingClient&) = delete;
  BlockingClient& operator=(const BlockingClient&) = delete;

  // Blocks for at most `options.wait`, plus 0.5 s each for the replies to the open and to the request.
  // With kTry, each of those may take the operation timeout. The session stays open until the client
  // is destroyed.
  [[nodiscard]] AcquireResult Acquire(internal::NameRef name, AcquireOptions options = {},
                                      const std::stop_token& stop = {}) {
    return Acquire(LockRequest::For(name, options), stop);
  }
  // The other forms are those of BlockingSession: Acquire({"a", "b"}), Acquire("a", 1.5s), Acquire("a", stop).
  template <internal::NamesBeyondRef Names = internal::AcquireList>
  [[nodiscard]] AcquireResult Acquire(const Names& names, AcquireOptions options = {},
                                      const std::stop_token& stop = {}) {
    return Acquire(internal::RequestFor(names, options), stop);
  }
  template <internal::AnyNames Names = internal::AcquireList, typename Rep, typename Period>
  [[nodiscard]] AcquireResult Acquire(const Names& names, std::chrono::duration<Rep, Period> wait,
                                      const std::stop_token& stop = {}) {
    return Acquire(names, AcquireOptions{.wait = lockd::TimeToWait(wait)}, stop);
  }
  template <internal::AnyNames Names = internal::AcquireList,
            std::same_as<std::stop_token> StopToken>
  [[nodiscard]] AcquireResult Acquire(const Names& names, const StopToken& stop) {
    return Acquire(names, AcquireOptions(), stop);
  }
  [[nodiscard]] AcquireResult Acquire(LockRequest request, const std::stop_token& stop = {});
  // These two work as those of BlockingSession.
  SetValueStatus SetValue(const DistributedLock& lock, std::string value,
                          const std::stop_token& stop = {});
  ConvertResult Convert(const DistributedLock& lock, LockMode mode, ConvertOptions options = {},
                        const std::stop_token& stop = {});

  [[nodiscard]] absl::StatusOr<BlockingSession> OpenSession(SessionOptions options = {}) {
    return OpenSessionOrStop(std::move(options), {});
  }
  [[nodiscard]] absl::StatusOr<BlockingResumedSession> ResumeSession(std::string ticket) {
    return ResumeSessionOrStop(std::move(ticket), {});
  }
  [[nodiscard]] absl::StatusOr<LockRecord> GetLock(std::string name, ReadOptions options = {}) {
    return GetLockOrStop(std::move(name), options, {});
  }
  [[nodiscard]] absl::StatusOr<std::vector<LockRecord>> ListLocks(std::string prefix,
                                                                  ReadOptions options = {}) {
    return ListLocksOrStop(std::move(prefix), options, {});
  }
  [[nodiscard]] absl::StatusOr<std::vector<SessionRecord>> ListSessions(ReadOptions options = {}) {
    return ListSessionsOrStop(options, {});
  }
  [[nodiscard]] absl::StatusOr<NodeStatus> GetStatus(std::string endpoint,
                                                     ReadOptions options = {}) {
    return GetStatusOrStop(std::move(endpoint), options, {});
  }
  [[nodiscard]] BlockingWatch Watch(WatchOptions options) const;
  [[nodiscard]] absl::StatusOr<UnlockRecord> Unlock(std::string name, UnlockOptions options = {}) {
    return UnlockOrStop(std::move(name), std::move(options), {});
  }
  [[nodiscard]] absl::StatusOr<EndSessionRecord> EndSession(SessionId session,
                                                            EndSessionOptions options = {}) {
    return EndSessionOrStop(session, std::move(options), {});
  }

  // The same calls with a stop token.
  [[nodiscard]] absl::StatusOr<BlockingSession> OpenSessionOrStop(SessionOptions options,
                                                                  const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<BlockingResumedSession> ResumeSessionOrStop(
      std::string ticket, const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<LockRecord> GetLockOrStop(std::string name, ReadOptions options,
                                                         const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<std::vector<LockRecord>> ListLocksOrStop(
      std::string prefix, ReadOptions options, const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<std::vector<SessionRecord>> ListSessionsOrStop(
      ReadOptions options, const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<NodeStatus> GetStatusOrStop(std::string endpoint,
                                                           ReadOptions options,
                                                           const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<UnlockRecord> UnlockOrStop(std::string name, UnlockOptions options,
                                                          const std::stop_token& stop);
  [[nodiscard]] absl::StatusOr<EndSessionRecord> EndSessionOrStop(SessionId session,
                                                                  EndSessionOptions options,
                                                                  const std::stop_token& stop);

  [[nodiscard]] const std::vector<std::string>& endpoints() const;
  // Returns the asynchronous interface of this client.
  [[nodiscard]] Client& async();

 private:
  friend struct internal::Internals;

  std::shared_ptr<internal::BackgroundLoop> loop_;  // first, because the others live in it
  std::shared_ptr<internal::ClientShared> shared_;
  std::shared_ptr<Client> client_;
  std::shared_ptr<void> on_exit_;  // sends the pending releases
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_
