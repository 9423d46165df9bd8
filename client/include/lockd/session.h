// A Session is the cluster's record of this process. Every lock belongs to a session, and ends with
// it. Client::Acquire opens and replaces a session by itself. Open one only to hand it to another
// process, or to give some locks their own options.
//
//   const lockd::SessionOptions options{.ttl = 10s};
//   absl::StatusOr<lockd::Session> session =
//       co_await client.OpenSession(options, asio::use_awaitable);
//   lockd::AcquireResult result = co_await session->Acquire("resource1", 5s, asio::use_awaitable);
//
// The session sends keep-alives, finds the leader, reconnects, and repeats unanswered requests. If
// it cannot reach the cluster, it is first in jeopardy. At its deadline it is lost, with all its
// locks. A lost session stays lost, so open a new one.
//
// Locks are not re-entrant: two acquires of one name in the same session exclude each other.
//
// The session stays open while a copy of this handle or one of its locks exists, and is then closed
// in the background. The execution context of the Client must outlive the session and its locks.
//
// With g++ 12, store SessionOptions and a LockRequest in variables before a co_await, as above.
// That compiler destroys an aggregate with strings twice if it is created inside the expression.
//
// Every asynchronous function takes any Asio completion token (client.h). Cancellation, of any type,
// has this effect:
//
//   Acquire                  completes with kCancelled, and leaves nothing held
//   Convert                  leaves the lock unchanged, unless it is too late (distributed_lock.h)
//   Close, SetValue          ends only the wait; the request continues
//   Release, ReleaseUnused   the same; the result is kUnavailable
//   WriteTicket              none; it does not wait
//
// Threading: any. Handlers run on their own executor, by default on the Client's executor or on
// the callback thread of the BlockingClient.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <concepts>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/base/ids.h>
#include <lockd/base/print.h>
#include <lockd/boot_clock.h>
#include <lockd/detail/acquire_forms.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/time_to_wait.h>

namespace lockd {

// The times that a watchdog needs to act before the deadline.
struct SessionValidity {
  BootClock::time_point last_answer;  // when the newest answered keep-alive or ping was sent
  BootClock::time_point safe_until;   // the deadline; the clock's epoch once the session is lost
};

class Session {
 public:
  // Creates an empty handle, like one that was moved from. It converts to false, and any other call
  // aborts the process.
  Session() = default;
  explicit Session(std::shared_ptr<internal::SessionOwner> owner) : owner_(std::move(owner)) {}

  // void(AcquireResult). The cluster grants a lock in order of arrival. Waiters with compatible
  // modes get it together.
  template <typename CompletionToken = internal::DefaultToken,
            std::convertible_to<std::string> Name = std::string>
  auto Acquire(Name&& name, AcquireOptions options = {}, CompletionToken&& token = {}) const {
    return Initiate<AcquireResult>(&internal::AcquireLock, std::forward<CompletionToken>(token),
                                   std::string(std::forward<Name>(name)), options);
  }
  // Takes a string view, or several names as a list or a std::vector<std::string>. The options
  // apply to every name.
  template <internal::OtherNames Names = internal::AcquireList,
            typename CompletionToken = internal::DefaultToken>
  auto Acquire(const Names& names, AcquireOptions options = {},
               CompletionToken&& token = {}) const {
    return Acquire(LockRequest::For(names, options), std::forward<CompletionToken>(token));
  }
  // Write LockRequest::For({p, q}) for two names, or std::string(p, q) for one.
  template <typename CompletionToken = internal::DefaultToken>
  void Acquire(internal::PointerPair, AcquireOptions = {}, CompletionToken&& = {}) const = delete;
  // Takes only a timeout, of any duration type.
  template <typename Names = internal::AcquireList, typename Rep, typename Period,
            typename CompletionToken = internal::DefaultToken>
  auto Acquire(const Names& names, std::chrono::duration<Rep, Period> wait,
               CompletionToken&& token = {}) const {
    return Acquire(names, AcquireOptions{.wait = lockd::TimeToWait(wait)},
                   std::forward<CompletionToken>(token));
  }
  // Takes the default options.
  template <internal::AnyNames Names = internal::AcquireList,
            internal::TokenInPlaceOf<AcquireOptions> CompletionToken>
  auto Acquire(const Names& names, CompletionToken&& token) const {
    return Acquire(names, AcquireOptions(), std::forward<CompletionToken>(token));
  }
  // The general form, for a value, deadlock detection, or names with different modes.
  template <typename CompletionToken = internal::DefaultToken>
  auto Acquire(LockRequest request, CompletionToken&& token = {}) const {
    return Initiate<AcquireResult>(&internal::AcquireLocks, std::forward<CompletionToken>(token),
                                   std::move(request));
  }

  // void(absl::Status). Ends the session. Release its locks first: any that remain are lost, and
  // pass on when you have dropped them all, or after the TTL at the latest. The result is then still OK. It is
  // DeadlineExceeded if no reply arrived in time. After Cancelled, the close continues in the background.
  template <typename CompletionToken>
  auto Close(CompletionToken&& token) const {
    return Initiate<absl::Status>(&internal::CloseSession, std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<std::string>). Returns a ticket with which another process takes over the
  // session and its locks (Client::ResumeSession). In this process the session and its locks are
  // lost from then on, and pending calls complete with kSessionLost. The other process must resume
  // within the TTL, or within the disconnect grace if there is one.
  //
  // The locks keep their fencing tokens, so a resource cannot tell a late write of this process
  // from a write of the next. Wait for all writes to finish before calling this.
  //
  // A ticket is a secret that gives access to the session. It is text without spaces, and works
  // once. The result is FailedPrecondition, and nothing changes, if the session is not open or a
  // lock is being converted.
  template <typename CompletionToken = internal::DefaultToken>
  auto WriteTicket(CompletionToken&& token = {}) const {
    return Initiate<absl::StatusOr<std::string>>(&internal::WriteTicket,
                                                 std::forward<CompletionToken>(token));
  }

  [[nodiscard]] SessionId id() const;
  // Returns the cluster in which the session was opened, even after it has ended.
  [[nodiscard]] ClusterId cluster_id() const;
  // Checks the clock at every call, as DistributedLock::held() does.
  [[nodiscard]] SessionState state() const;
  [[nodiscard]] SessionValidity validity() const;
  // Returns a token that is stopped when the session is lost or closed.
  [[nodiscard]] std::stop_token lost() const;
  // Returns a token that is stopped when the session enters jeopardy or ends. If the session
  // recovers, later calls return a new token for the next jeopardy.
  [[nodiscard]] std::stop_token jeopardy() const;
  [[nodiscard]] explicit operator bool() const { return owner_ != nullptr; }

 private:
  friend class BlockingSession;
  friend struct internal::Internals;

  template <typename Result, typename Start, typename CompletionToken, typename... Args>
  auto Initiate(Start start, CompletionToken&& token, Args&&... args) const {
    return internal::Initiate<Result>(internal::ContextOf(*owner()), start,
                                      std::forward<CompletionToken>(token), owner_,
                                      std::forward<Args>(args)...);
  }
  // Aborts the process if the handle is empty.
  [[nodiscard]] const std::shared_ptr<internal::SessionOwner>& owner() const;

  std::shared_ptr<internal::SessionOwner> owner_;
};

// A session that was taken over from another process, and the locks that it still holds.
struct ResumedSession {
  Session session;
  std::vector<DistributedLock> locks;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_
