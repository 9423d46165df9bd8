// A DistributedLock is one hold, from its grant to its release. It covers one name, or several that
// were requested together (lock_request.h).
//
//   lockd::AcquireResult result = co_await client.Acquire("a", {.wait = 5s}, asio::use_awaitable);
//   if (!result) ...                                  // result.status gives the reason
//   storage.Write(data, result.lock.token());         // the resource checks it, see fence_gate.h
//   co_await result.lock.Release(asio::use_awaitable);
//
// A hold ends in one of three ways:
//
//   Release
//   the destructor     starts the release, and does not wait for the reply (see Reset)
//   loss               the session ends, the maximum hold time passes, or an operator unlocks it
//
// held(), safe_until() and lost() check the clock at every call. After the deadline they report the
// loss without the network or another thread, and the lock never counts as held again. The server
// does not grant it to another client before that deadline. Any amount of time may pass between a
// check and the next action, so a resource that needs strict exclusion must check the token.
//
// The execution context of the Client must outlive all locks.
//
// Threading: any thread may call the const functions. Only one thread at a time may move, release
// or destroy a lock. Handlers run as session.h describes, even after the lock was released. For a
// default-constructed lock, which has no client, the default is Asio's system executor.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"

#include <lockd/base/ids.h>
#include <lockd/base/print.h>
#include <lockd/boot_clock.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/detail/pending_release.h>
#include <lockd/lock_mode.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>

namespace lockd {

class BlockingSession;

struct [[nodiscard]] ConvertResult {
  ConvertStatus status = ConvertStatus::kUnavailable;
  std::string message;                       // human-readable; may be empty
  std::chrono::milliseconds retry_after{0};  // set with kLimit

  [[nodiscard]] bool converted() const { return status == ConvertStatus::kConverted; }
  explicit operator bool() const { return converted(); }
  // Returns OK if converted, and otherwise an error as AcquireResult::ToStatus does. Aborted means
  // that the session is lost or another holder also upgrades; FailedPrecondition, that the hold has
  // ended.
  [[nodiscard]] absl::Status ToStatus() const;
};

class DistributedLock {
 public:
  DistributedLock() = default;  // holds nothing
  // Internal. `hold` may be null.
  DistributedLock(internal::CompletionContext context, std::shared_ptr<internal::HoldState> hold)
      : context_(std::move(context)), hold_(std::move(hold)) {}
  DistributedLock(DistributedLock&& other) noexcept
      // NOLINTNEXTLINE(performance-move-constructor-init): `other` keeps its context
      : context_(other.context_), hold_(std::move(other.hold_)) {}
  DistributedLock& operator=(DistributedLock&& other) noexcept {
    if (this != &other) {
      Reset();
      context_ = other.context_;
      hold_ = std::move(other.hold_);
    }
    return *this;
  }
  DistributedLock(const DistributedLock&) = delete;
  DistributedLock& operator=(const DistributedLock&) = delete;
  ~DistributedLock() {
    if (hold_ != nullptr) Reset();
  }

  // Returns whether the lock is certainly held at this moment.
  [[nodiscard]] bool held() const;
  explicit operator bool() const { return held(); }
  // Returns the time until which the lock is certainly held, or the clock's epoch if it is lost.
  // Each renewal of the session extends it.
  [[nodiscard]] BootClock::time_point safe_until() const;
  // Returns a token that is stopped when the lock is lost, but not when it is released. This call
  // checks the clock. A token from an earlier call is stopped by a thread of the client, which may
  // happen shortly after held() starts to return false.
  [[nodiscard]] std::stop_token lost() const;
  // Returns Session::jeopardy() of the lock's session, which reports only the next jeopardy. A
  // StateCallback (state_callback.h) reports every change. For an empty lock, the token is stopped.
  [[nodiscard]] std::stop_token jeopardy() const;
  // Returns kHealthy, kJeopardy or kLost, as of this moment. An empty lock counts as lost.
  [[nodiscard]] SessionState state() const;
  // Returns OK while the lock is held, and otherwise the reason, such as "unlocked by an operator".
  [[nodiscard]] absl::Status ToStatus() const;

  // void(absl::Status). Completes with the reason when the lock is lost, with OK when it is released
  // or destroyed, and with Cancelled after a cancellation. The lock may be moved meanwhile.
  template <typename CompletionToken = internal::DefaultToken>
  auto WaitForLoss(CompletionToken&& token = {}) const {
    return internal::Initiate<absl::Status, &NoLoss>(context_, &internal::WaitForLoss,
                                                     std::forward<CompletionToken>(token), hold_);
  }

  // With AcquireOptions::wants_notice, the token is stopped when this lock blocks another request.
  // The lock stays held. Without that option, the token is never stopped.
  [[nodiscard]] std::stop_token wanted() const;
  [[nodiscard]] bool is_wanted() const;

  // Returns the fencing token of the grant or of the last upgrade, or zero for an empty lock. It is
  // safe to send after a loss, because a resource that checks tokens rejects an outdated one.
  // Tokens exceed 2^53: pass them as strings to JavaScript, Lua, jq and awk, which round numbers.
  [[nodiscard]] FencingToken token() const;
  // Returns the smallest token among the holds on these names at the time of the grant. Send it
  // with the token if the lock can have several holders (fence_gate.h).
  [[nodiscard]] FencingToken fence_floor() const;
  // Returns how the previous writer's hold ended, which shows whether there may be something to
  // clean up. With several names, this is the most recent end.
  [[nodiscard]] HoldEnd previous() const;
  // Returns the id for LockRequest::waited_for_by. A conversion changes it.
  [[nodiscard]] HoldId id() const;
  // Returns the name, or the first of several in byte order.
  [[nodiscard]] const std::string& name() const;
  // Returns all names in byte order.
  [[nodiscard]] std::vector<std::string> names() const;
  // Returns the mode; with several names, that of the last one.
  [[nodiscard]] LockMode mode() const;

  // void(ConvertResult). Changes the mode without releasing the lock, for example from kUpdate to
  // kExclusive. The hold must have one name, and no permits.
  //
  // A downgrade does not wait: mode() changes when the request is sent. An upgrade waits for the
  // other holders, ahead of the queue; mode(), token() and fence_floor() change when it completes.
  // During a conversion between kIntentExclusive and a reading mode, mode() is kIntentShared.
  //
  // If two holders upgrade from kShared to kExclusive, the second gets kDeadlock. A reader that may
  // have to write should acquire kUpdate instead. A cycle through other locks is detected only if
  // the caller lists its holds in ConvertOptions::waited_for_by.
  //
  // After a cancellation or timeout, the call completes when the outcome is certain: the lock is
  // unchanged, or the result is kConverted. Without a connection, this may take until the session
  // is lost.
  template <typename CompletionToken = internal::DefaultToken>
  auto Convert(LockMode mode, ConvertOptions options = {}, CompletionToken&& token = {}) const {
    return internal::Initiate<ConvertResult, &NoConversion>(context_, &internal::ConvertHold,
                                                            std::forward<CompletionToken>(token),
                                                            hold_, mode, std::move(options));
  }

  // void(SetValueStatus). Replaces the value that readers of the lock see (LockRequest::value).
  // Changes take effect in the order of the calls. A cancellation does not undo the change.
  template <typename CompletionToken = internal::DefaultToken>
  auto SetValue(std::string value, CompletionToken&& token = {}) const {
    return internal::Initiate<SetValueStatus, &NoValue>(context_, &internal::SetHoldValue,
                                                        std::forward<CompletionToken>(token), hold_,
                                                        std::move(value));
  }
  // If the latest SetValue completed with kLimit, returns a message with the limit or quota that
  // was reached. Otherwise returns an empty string.
  [[nodiscard]] std::string value_error() const;

  // Has no effect. Unlike a mutex, a lock belongs to no thread.
  void hand_on() {}

  // Releases the lock and leaves this object empty. A lock of a BlockingClient waits for the reply,
  // as BlockingSession::Release does. A lock of an asynchronous Client does not wait: the release
  // continues in the background, and the result is kReleased if the lock was still held.
  ReleaseStatus Release();
  // void(ReleaseStatus). From the call on, held() is false and the object is empty. Cancellation ends only the
  // wait, with kUnavailable. An operation that is destroyed before it starts releases the lock too.
  template <typename CompletionToken>
  auto Release(CompletionToken&& token) {
    return StartRelease(false, std::forward<CompletionToken>(token));
  }
  // The same, if no work was done under the lock. AcquireOptions::at_least then does not apply.
  template <typename CompletionToken>
  auto ReleaseUnused(CompletionToken&& token) {
    return StartRelease(true, std::forward<CompletionToken>(token));
  }
  // Releases the lock without waiting for the reply. If the lock is from a blocking call, this returns
  // when the request has left the process, so that the release survives an exec or _exit. For a lock
  // from an asynchronous call, it returns at once.
  void Reset() noexcept;

 private:
  friend class BlockingSession;
  friend const std::shared_ptr<internal::HoldState>& internal::StateOf(const DistributedLock& lock);

  // The results of an empty lock.
  static absl::Status NoLoss() { return DistributedLock().ToStatus(); }
  static ConvertResult NoConversion() { return {.status = ConvertStatus::kNoHold, .message = {}}; }
  static SetValueStatus NoValue() { return SetValueStatus::kNotHeld; }
  static ReleaseStatus NoRelease() { return ReleaseStatus::kNotHeld; }

  template <typename CompletionToken>
  auto StartRelease(bool is_unused, CompletionToken&& token) {
    return internal::Initiate<ReleaseStatus, &NoRelease>(
        context_, &internal::PendingRelease::Start, std::forward<CompletionToken>(token),
        internal::PendingRelease(std::move(hold_), is_unused));
  }

  internal::CompletionContext context_;  // remains after a release or a move
  std::shared_ptr<internal::HoldState> hold_;
};

// The result owns the lock, so keep it for as long as the lock is needed. Testing a temporary, as
// in `if (client.Acquire("a"))`, does not compile. To only find out whether a lock was
// available, call granted().
struct [[nodiscard]] AcquireResult {
  AcquireStatus status = AcquireStatus::kUnavailable;
  DistributedLock lock;                      // set with kGranted
  std::string message;                       // human-readable; empty if granted
  std::chrono::milliseconds retry_after{0};  // set with kLimit

  [[nodiscard]] bool granted() const { return status == AcquireStatus::kGranted; }
  explicit operator bool() const& { return granted(); }
  // The lock would be released at the end of the expression. Store the result in a variable.
  explicit operator bool() const&& = delete;
  // Returns OK if granted, and otherwise AlreadyExists (busy), DeadlineExceeded (timed out),
  // Cancelled, Unavailable, Aborted (session lost, deadlock), ResourceExhausted, PermissionDenied
  // or InvalidArgument.
  [[nodiscard]] absl::Status ToStatus() const;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_
