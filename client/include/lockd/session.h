// Session: the cluster's record of this process. Every lock belongs to a session, and ends with it.
//
//   const lockd::SessionOptions options{.ttl = 10s};
//   absl::StatusOr<lockd::Session> session =
//       co_await client.OpenSession(options, asio::use_awaitable);
//   lockd::AcquireResult result = co_await session->Acquire("resource1", {}, asio::use_awaitable);
//
// The session keeps itself alive, finds the leader, reconnects, and repeats requests that were not
// answered. If it cannot reach the cluster, it is first in jeopardy. At its deadline it is lost,
// with all its locks. A lost session stays lost: open another one.
//
// An exclusive lock has one holder. Readers, semaphores and other modes are in AcquireOptions, and
// several names at once in lock_request.h.
//
// Two acquires of the same lock in one session exclude each other as those of two sessions do: a
// hold owns the lock, not the session.
//
// The session stays open as long as a copy of this handle or one of its locks exists. Then it is
// closed in the background. Close() completes when that is done. The io_context of the Client must
// outlive the session and its locks.
//
// With g++ 12, name the SessionOptions, and a LockRequest, before the co_await, as above. It
// destroys an aggregate with strings twice if the aggregate is made inside the expression.
//
// Every asynchronous function takes any completion token of Asio. A cancellation, of any type:
//
//   Acquire                  completes with kCancelled, and leaves nothing held
//   Convert                  leaves the lock as it was, unless it is too late (distributed_lock.h)
//   Close, SetValue          ends only the wait. The session goes on with the request
//   Release, ReleaseUnused   is ignored. They complete within the operation timeout
//   WriteTicket              is ignored. It waits for nothing
//
// Threading: any; completions run on the handler's executor, by default the Client's io_context.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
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
#include <lockd/completion.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>

namespace lockd {

namespace internal {
class CachedHold;
class SessionOwner;
boost::asio::io_context& ContextOf(const SessionOwner& session);
void AcquireLock(const SessionOwner& session, std::string name, AcquireOptions options,
                 boost::asio::cancellation_slot slot, Completion<AcquireResult> done);
void AcquireLocks(const SessionOwner& session, LockRequest request,
                  boost::asio::cancellation_slot slot, Completion<AcquireResult> done);
void CloseSession(SessionOwner& session, boost::asio::cancellation_slot slot,
                  Completion<absl::Status> done);
void WriteTicket(SessionOwner& session, Completion<absl::StatusOr<std::string>> done);
}  // namespace internal

// For a watchdog that has to act before the deadline.
struct SessionValidity {
  BootClock::time_point last_answer;  // when the newest answered keep-alive or ping was sent
  BootClock::time_point safe_until;   // the deadline; the clock's epoch once the session is lost
};

class Session {
 public:
  Session() = default;  // no session: only assignment and destruction are allowed
  explicit Session(std::shared_ptr<internal::SessionOwner> owner) : owner_(std::move(owner)) {}

  // void(AcquireResult). Waiters get the lock in the order in which they asked for it. Those whose
  // modes are compatible get it together.
  template <typename CompletionToken>
  auto Acquire(std::string name, AcquireOptions options, CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(AcquireResult)>(
        [](auto handler, const std::shared_ptr<internal::SessionOwner>& owner,
           std::string lock_name, AcquireOptions acquire_options) {
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          internal::Completion<AcquireResult> done = internal::MakeCompletion<AcquireResult>(
              std::move(handler), internal::ContextOf(*owner));
          internal::AcquireLock(*owner, std::move(lock_name), acquire_options, slot,
                                std::move(done));
        },
        token, owner_, std::move(name), options);
  }

  // void(AcquireResult): several names, or one with a value (lock_request.h).
  template <typename CompletionToken>
  auto Acquire(LockRequest request, CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(AcquireResult)>(
        [](auto handler, const std::shared_ptr<internal::SessionOwner>& owner,
           LockRequest lock_request) {
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          internal::Completion<AcquireResult> done = internal::MakeCompletion<AcquireResult>(
              std::move(handler), internal::ContextOf(*owner));
          internal::AcquireLocks(*owner, std::move(lock_request), slot, std::move(done));
        },
        token, owner_, std::move(request));
  }

  // void(absl::Status): ends the session and releases its locks. DeadlineExceeded: no answer came
  // in time. The locks are lost for this process, and free for others after the TTL at the latest.
  // Cancelled: the same, and the close goes on in the background.
  template <typename CompletionToken>
  auto Close(CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(absl::Status)>(
        [](auto handler, const std::shared_ptr<internal::SessionOwner>& owner) {
          boost::asio::io_context& context = internal::ContextOf(*owner);
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          internal::CloseSession(
              *owner, slot, internal::MakeCompletion<absl::Status>(std::move(handler), context));
        },
        token, owner_);
  }

  // void(absl::StatusOr<std::string>): writes a ticket, with which another process goes on with the
  // session and its locks: Client::ResumeSession. It is the session's last act in this process:
  // here the session and its locks are lost from then on, what was pending ends with kSessionLost,
  // and nothing more is sent. The other process has to come before the time to live is over, or the
  // disconnect grace if there is one.
  //
  // A ticket is a secret: whoever has it can take the session. It is text without spaces, and works
  // once. FailedPrecondition: the session is not open, or a lock is being converted; nothing has
  // changed. Needs a cluster at feature level 2.
  template <typename CompletionToken>
  auto WriteTicket(CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(absl::StatusOr<std::string>)>(
        [](auto handler, const std::shared_ptr<internal::SessionOwner>& owner) {
          boost::asio::io_context& context = internal::ContextOf(*owner);
          internal::WriteTicket(*owner, internal::MakeCompletion<absl::StatusOr<std::string>>(
                                            std::move(handler), context));
        },
        token, owner_);
  }

  [[nodiscard]] SessionId id() const;
  // Checks the clock at every call, as DistributedLock::held() does.
  [[nodiscard]] SessionState state() const;
  [[nodiscard]] SessionValidity validity() const;
  // A stop is requested when the session is lost.
  [[nodiscard]] std::stop_token lost() const;
  [[nodiscard]] explicit operator bool() const { return owner_ != nullptr; }

 private:
  friend class internal::CachedHold;  // waits for the end of a jeopardy
  std::shared_ptr<internal::SessionOwner> owner_;
};

// A session that another process has had, and the locks that it still holds.
struct ResumedSession {
  Session session;
  std::vector<DistributedLock> locks;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_SESSION_H_
