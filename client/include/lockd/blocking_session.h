// BlockingSession is the blocking form of Session (session.h). BlockingClient::Acquire opens and
// replaces a session by itself. Open one only to hand it to another process, or to give some locks
// their own options.
//
//   absl::StatusOr<lockd::BlockingSession> session = client.OpenSession({.ttl = 10s});
//   lockd::AcquireResult result = session->Acquire("resource1", 5s);
//
// A stop request has the effect that session.h describes for a cancellation.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_SESSION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_SESSION_H_

#include <chrono>
#include <concepts>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/detail/acquire_forms.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/session.h>
#include <lockd/time_to_wait.h>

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

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_SESSION_H_
