// BlockingCall lets a thread wait for one asynchronous operation of a BlockingClient.
//
//   std::optional<absl::Status> status = BlockingCall<absl::Status>(loop).Run(
//       stop, [&](auto slot, auto done) { CloseSession(session, slot, std::move(done)); });
//
// The operation completes on the client's loop, so it completes even if a callback of the program is
// blocked. Before Run returns, it waits a limited time for the callbacks that are already queued.
//
// Threading: one thread calls Run. Any thread may complete the operation.
#ifndef LOCKD_CLIENT_API_BLOCKING_CALL_H_
#define LOCKD_CLIENT_API_BLOCKING_CALL_H_

#include <boost/asio/cancellation_signal.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <lockd/detail/completion.h>
#include <lockd/distributed_lock.h>
#include "client/calls/lock_wait.h"
#include "client/net/background_loop.h"
#include "protocol/base/mutex.h"
#include "protocol/base/system.h"

namespace lockd::internal {

// What a stop request does to a call.
enum class OnStop : uint8_t {
  kCancel,  // cancels the operation, and waits for its result
  kLeave,   // returns without a result, and the operation continues
};

// The part of a call that does not depend on the result type.
class CallWaiter {
 public:
  void Finish() ABSL_LOCKS_EXCLUDED(mutex_);
  // Makes the waiting thread run `task` before it returns. At most one task may be pending.
  void Interrupt(std::function<void()> task) ABSL_LOCKS_EXCLUDED(mutex_);
  // Blocks until Finish is called, and returns true. Returns false if the loop ends first, or if
  // `stop` is requested with OnStop::kLeave. With OnStop::kCancel, a stop request emits `signal`.
  bool Wait(BackgroundLoop& loop, boost::asio::cancellation_signal& signal,
            const std::stop_token& stop, OnStop on_stop) ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  Mutex mutex_;
  sys::Semaphore woken_;
  bool is_finished_ ABSL_GUARDED_BY(mutex_) = false;
  std::function<void()> task_ ABSL_GUARDED_BY(mutex_);
};

template <typename Result>
class BlockingCall {
 public:
  explicit BlockingCall(BackgroundLoop& loop, OnStop on_stop = OnStop::kCancel)
      : loop_(loop.shared_from_this()), on_stop_(on_stop) {}

  // Calls start(cancellation_slot, Completion<Result>) and returns the result. Returns nullopt if
  // the client has been destroyed, in a forked child, or after a stop request with OnStop::kLeave.
  template <typename Start>
  std::optional<Result> Run(const std::stop_token& stop, const Start& start) {
    if (loop_->IsInherited() || loop_->ended().stop_requested()) return std::nullopt;
    if (client::HandOver::IsInterrupted()) return std::nullopt;
    loop_->CheckMayBlock("a blocking call");
    boost::asio::cancellation_signal signal;
    const bool may_cancel = stop.stop_possible() || may_be_interrupted_;
    start(may_cancel ? signal.slot() : boost::asio::cancellation_slot(),
          Completion<Result>([state = state_](Result result) {
            state->result = std::move(result);
            state->waiter.Finish();
          }));
    if (!state_->waiter.Wait(*loop_, signal, stop, on_stop_)) return std::nullopt;
    return std::move(state_->result);
  }

  // Returns a function that makes the waiting thread call `callback`. Call this before Run.
  std::function<void(const std::string&)> InWaitingThread(
      std::function<void(const std::string&)> callback) {
    may_be_interrupted_ = true;
    callback_ = std::move(callback);
    return [state = state_, this](const std::string& text) {
      state->waiter.Interrupt([this, text] { callback_(text); });
    };
  }

 private:
  struct State {
    CallWaiter waiter;
    std::optional<Result> result;  // written before waiter.Finish()
  };

  const std::shared_ptr<BackgroundLoop> loop_;  // Another thread may destroy the client.
  const OnStop on_stop_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
  bool may_be_interrupted_ = false;
  std::function<void(const std::string&)> callback_;
};

// Releases `hold` and waits for the result. Returns kNotHeld if `hold` is null, and kSessionLost if
// the client has ended. A stop request ends the wait with kUnavailable, but the release continues.
ReleaseStatus ReleaseAndWait(BackgroundLoop& loop, const std::shared_ptr<HoldState>& hold,
                             const std::stop_token& stop, bool is_unused = false);

// The blocking forms of DistributedLock::Convert and StartWait. The request's on_deadlock runs in
// the calling thread.
ConvertResult ConvertAndWait(BackgroundLoop& loop, const DistributedLock& lock, LockMode mode,
                             ConvertOptions options, const std::stop_token& stop);
WaitResult WaitForLock(const std::shared_ptr<SessionSource>& source, LockRequest request,
                       WaitTerms terms, const std::stop_token& stop);

inline constexpr char kStoppedBefore[] = "a stop was requested before the call";

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_BLOCKING_CALL_H_
