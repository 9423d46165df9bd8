// DistributedLock: one hold, from its grant to its release. It is of one lock, or of several that
// were asked for together (lock_request.h).
//
//   lockd::AcquireResult result = co_await session.Acquire("resource1", {.wait = 5s},
//                                                          asio::use_awaitable);
//   if (!result.granted()) ...                        // result.status says why
//   storage.Write(data, result.lock.token());         // the resource checks it, see fence_gate.h
//   co_await result.lock.Release(asio::use_awaitable);
//
// A hold ends in one of three ways:
//
//   Release
//   the destructor     hands the release to the session, and returns at once
//   loss               the session is lost, the maximum hold time is over, or an operator has
//                      unlocked it
//
// held(), safe_until() and lost() check the clock at every call. After the deadline they report the
// loss without network or another thread, and the lock is never reported as held again. The server
// grants it to nobody else before that deadline. Any time may pass between a check and the next
// action. So if something must not be done twice, the resource has to check the token.
//
// The io_context of the Client must outlive all locks.
//
// Threading: any thread may call the const functions. Only one thread at a time may move, release
// or destroy a lock.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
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
#include <lockd/completion.h>
#include <lockd/lock_mode.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>

namespace lockd {

struct ConvertResult {
  ConvertStatus status = ConvertStatus::kUnavailable;
  std::string message;                       // for people; may be empty
  std::chrono::milliseconds retry_after{0};  // kLimit

  [[nodiscard]] bool converted() const { return status == ConvertStatus::kConverted; }
  // OK when converted, else the canonical error, as AcquireResult::ToStatus. Aborted: the session
  // is lost, or another holder upgrades too. FailedPrecondition: the hold has ended.
  [[nodiscard]] absl::Status ToStatus() const;
};

namespace internal {
struct HoldState;
boost::asio::io_context& ContextOf(const HoldState& hold);
// Hands the release to the session. `done` is null for "nobody waits".
void ReleaseHold(const std::shared_ptr<HoldState>& hold, bool is_unused,
                 Completion<ReleaseStatus> done);
void SetHoldValue(const HoldState& hold, std::string value, boost::asio::cancellation_slot slot,
                  Completion<SetValueStatus> done);
void ConvertHold(const HoldState& hold, LockMode mode, ConvertOptions options,
                 boost::asio::cancellation_slot slot, Completion<ConvertResult> done);
}  // namespace internal

class DistributedLock {
 public:
  DistributedLock() = default;  // holds nothing
  explicit DistributedLock(std::shared_ptr<internal::HoldState> hold) : hold_(std::move(hold)) {}
  DistributedLock(DistributedLock&&) noexcept = default;
  DistributedLock& operator=(DistributedLock&& other) noexcept {
    if (this != &other) {
      Reset();
      hold_ = std::move(other.hold_);
    }
    return *this;
  }
  DistributedLock(const DistributedLock&) = delete;
  DistributedLock& operator=(const DistributedLock&) = delete;
  ~DistributedLock() { Reset(); }

  // Whether the lock is certainly held at this moment.
  [[nodiscard]] bool held() const;
  explicit operator bool() const { return held(); }
  // Until when the lock is certainly held. Each renewal of the session moves this on. The clock's
  // epoch once the lock is lost.
  [[nodiscard]] BootClock::time_point safe_until() const;
  // A stop is requested when the lock is lost, not when it is released. This call checks the clock.
  // For a stop token from an earlier call the session's thread requests the stop. After a pause of
  // the process that may be a moment later than held() returns false.
  [[nodiscard]] std::stop_token lost() const;
  // OK while the lock is held. Otherwise why it is not: "unlocked by an operator", ...
  [[nodiscard]] absl::Status ToStatus() const;

  // With AcquireOptions::wants_notice: a stop is requested when somebody else waits for the lock,
  // or has tried to get it in vain. The lock stays held. Without that option it never happens.
  [[nodiscard]] std::stop_token wanted() const;
  [[nodiscard]] bool is_wanted() const;

  // The token of the grant, or of the last conversion that drew a new one; zero for an empty lock.
  // It may be sent after a loss too: a resource that checks tokens rejects it if it is too old.
  [[nodiscard]] FencingToken token() const;
  // The smallest token among the holds of the lock when this one was granted; of several locks,
  // among those of them all. Send it too where several can hold the lock (fence_gate.h).
  [[nodiscard]] FencingToken fence_floor() const;
  // How the last exclusive hold before this one has ended: whether there may be something to clean
  // up. Of several names, the end that was latest.
  [[nodiscard]] HoldEnd previous() const;
  // For the requests that the holder waits for (LockRequest::waited_for_by). A conversion gives the
  // hold another one.
  [[nodiscard]] HoldId id() const;
  // The name; of several, the first in byte order.
  [[nodiscard]] const std::string& name() const;
  // All of them, in byte order.
  [[nodiscard]] std::vector<std::string> names() const;
  // How it is held; of several names, the last one.
  [[nodiscard]] LockMode mode() const;

  // Asynchronous: void(ConvertResult). Changes the mode without giving the lock up, for example
  // from kUpdate to kExclusive. Only for a hold of one name, and not for permits.
  //
  // Down, to a mode that lets in all whom the old one let in, it does not wait: mode() is the new
  // one as soon as the request is sent. Up, to any other, it waits for the other holders, and goes
  // before all who wait for the lock. mode(), token() and fence_floor() change when it is done.
  // Between kIntentExclusive and a mode that reads, mode() is kIntentShared meanwhile.
  //
  // Of two who have kShared and want kExclusive, each would wait for the other: the second one gets
  // kDeadlock. Whoever may have to write takes kUpdate from the start.
  //
  // One that is cancelled, or whose time is over, completes when it is certain that the lock is as
  // it was, or with kConverted if it was too late; without a connection this may take until the
  // session is lost.
  template <typename CompletionToken>
  auto Convert(LockMode mode, ConvertOptions options, CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(ConvertResult)>(
        [](auto handler, const std::shared_ptr<internal::HoldState>& hold, LockMode new_mode,
           ConvertOptions convert_options) {
          if (hold == nullptr) {
            internal::PostResult(std::move(handler),
                                 ConvertResult{.status = ConvertStatus::kNoHold, .message = {}});
            return;
          }
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          boost::asio::io_context& context = internal::ContextOf(*hold);
          internal::ConvertHold(
              *hold, new_mode, convert_options, slot,
              internal::MakeCompletion<ConvertResult>(std::move(handler), context));
        },
        token, hold_, mode, options);
  }

  // Asynchronous: void(SetValueStatus). Replaces what readers of the lock see as its value
  // (LockRequest::value). Several changes take effect in the order of the calls. A cancellation
  // does not take the change back.
  template <typename CompletionToken>
  auto SetValue(std::string value, CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(SetValueStatus)>(
        [](auto handler, const std::shared_ptr<internal::HoldState>& hold, std::string new_value) {
          if (hold == nullptr) {
            internal::PostResult(std::move(handler), SetValueStatus::kNotHeld);
            return;
          }
          boost::asio::io_context& context = internal::ContextOf(*hold);
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          internal::Completion<SetValueStatus> done =
              internal::MakeCompletion<SetValueStatus>(std::move(handler), context);
          internal::SetHoldValue(*hold, std::move(new_value), slot, std::move(done));
        },
        token, hold_, std::move(value));
  }

  // Asynchronous: void(ReleaseStatus). From the call on, held() is false and the object is empty.
  // It cannot be cancelled.
  template <typename CompletionToken>
  auto Release(CompletionToken&& token) {
    return StartRelease(false, std::forward<CompletionToken>(token));
  }
  // The same when nothing was done under the lock: AcquireOptions::at_least does not count then.
  template <typename CompletionToken>
  auto ReleaseUnused(CompletionToken&& token) {
    return StartRelease(true, std::forward<CompletionToken>(token));
  }
  // Releases the lock in the background.
  void Reset() noexcept;

 private:
  template <typename CompletionToken>
  auto StartRelease(bool is_unused, CompletionToken&& token) {
    return boost::asio::async_initiate<CompletionToken, void(ReleaseStatus)>(
        [](auto handler, const std::shared_ptr<internal::HoldState>& hold, bool unused) {
          if (hold == nullptr) {
            internal::PostResult(std::move(handler), ReleaseStatus::kNotHeld);
            return;
          }
          boost::asio::io_context& context = internal::ContextOf(*hold);
          internal::ReleaseHold(
              hold, unused, internal::MakeCompletion<ReleaseStatus>(std::move(handler), context));
        },
        token, std::exchange(hold_, nullptr), is_unused);
  }

  std::shared_ptr<internal::HoldState> hold_;
};

struct AcquireResult {
  AcquireStatus status = AcquireStatus::kUnavailable;
  DistributedLock lock;                      // kGranted
  std::string message;                       // for people; empty when granted
  std::chrono::milliseconds retry_after{0};  // kLimit

  [[nodiscard]] bool granted() const { return status == AcquireStatus::kGranted; }
  // OK when granted, else the canonical error: AlreadyExists (busy), DeadlineExceeded (timed out),
  // Cancelled, Unavailable, Aborted (session lost), ResourceExhausted, InvalidArgument.
  [[nodiscard]] absl::Status ToStatus() const;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DISTRIBUTED_LOCK_H_
