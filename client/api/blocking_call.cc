#include "client/api/blocking_call.h"

#include <chrono>

#include "absl/cleanup/cleanup.h"
#include "client/api/process_exit.h"
#include "client/driver/session_core.h"
#include "client/net/environment.h"

namespace lockd::internal {

void CallWaiter::Finish() {
  {
    const MutexLock lock(&mutex_);
    is_finished_ = true;
  }
  woken_.Post();
}

void CallWaiter::Interrupt(std::function<void()> task) {
  {
    const MutexLock lock(&mutex_);
    task_ = std::move(task);
  }
  woken_.Post();
}

bool CallWaiter::Wait(BackgroundLoop& loop, boost::asio::cancellation_signal& signal,
                      const std::stop_token& stop, OnStop on_stop) {
  constexpr std::chrono::milliseconds kCallbackWait{500};
  const auto wake = [this] { woken_.Post(); };
  const auto cancel = [&signal] { signal.emit(boost::asio::cancellation_type::terminal); };
  const std::stop_token ended = loop.ended();
  const std::stop_callback when_stopped(stop, wake);
  const std::stop_callback when_ended(ended, wake);

  for (bool is_cancelled = false;;) {
    const auto is_over = [&] {
      const MutexLock lock(&mutex_);
      return is_finished_ || task_ || ended.stop_requested() ||
             (stop.stop_requested() && !is_cancelled);
    };
    if (client::Environment* environment = client::Environment::Get(); environment != nullptr) {
      environment->OnWait(is_over);
    }
    while (!is_over()) woken_.Wait();
    std::function<void()> task;
    bool is_finished = false;
    {
      const MutexLock lock(&mutex_);
      task = std::exchange(task_, nullptr);
      is_finished = is_finished_;
    }
    if (task) {
      absl::Cleanup if_it_throws = cancel;
      task();
      std::move(if_it_throws).Cancel();
    } else if (is_finished || ended.stop_requested()) {
      // If a lock was lost before the call completed, its lost() token must be stopped by the time
      // that the call returns.
      loop.callbacks().AwaitStops();
      loop.callbacks().AwaitCallbacks(kCallbackWait, stop);
      return is_finished;
    } else if (on_stop == OnStop::kLeave) {
      return false;
    } else {
      is_cancelled = true;
      cancel();
    }
  }
}

ReleaseStatus ReleaseAndWait(BackgroundLoop& loop, const std::shared_ptr<HoldState>& hold,
                             const std::stop_token& stop, bool is_unused) {
  if (hold == nullptr) return ReleaseStatus::kNotHeld;
  bool has_started = false;
  const std::optional<ReleaseStatus> status =
      BlockingCall<ReleaseStatus>(loop, OnStop::kLeave).Run(stop, [&](auto, auto done) {
        has_started = true;
        ReleaseHold(hold, is_unused, std::move(done));
      });
  if (status.has_value()) return *status;
  if (!has_started) ReleaseHold(hold, is_unused, nullptr);  // it may belong to another client
  return has_started && stop.stop_requested() ? ReleaseStatus::kUnavailable
                                              : ReleaseStatus::kSessionLost;
}

ConvertResult ConvertAndWait(BackgroundLoop& loop, const DistributedLock& lock, LockMode mode,
                             ConvertOptions options, const std::stop_token& stop) {
  if (StateOf(lock) == nullptr) return {.status = ConvertStatus::kNoHold, .message = {}};
  if (stop.stop_requested())
    return {.status = ConvertStatus::kCancelled, .message = kStoppedBefore};
  const auto start = [&](auto slot, auto done) {
    ConvertHold(StateOf(lock), mode, std::move(options), slot, std::move(done));
  };
  return BlockingCall<ConvertResult>(loop)
      .Run(stop, start)
      .value_or(ConvertResult{.status = ConvertStatus::kSessionLost, .message = kClientEnded});
}

WaitResult WaitForLock(const std::shared_ptr<SessionSource>& source, LockRequest request,
                       WaitTerms terms, const std::stop_token& stop) {
  if (stop.stop_requested())
    return {.acquired = ResultOf(AcquireStatus::kCancelled, kStoppedBefore)};
  if (!source->has_opened()) WatchForExit();
  BlockingCall<WaitResult> call(*source->shared()->loop.background);
  if (request.on_deadlock) request.on_deadlock = call.InWaitingThread(request.on_deadlock);
  std::optional<WaitResult> result = call.Run(stop, [&](auto slot, auto done) {
    StartWait(source, std::move(request), std::move(terms), slot, std::move(done));
  });
  WatchForExitOncePerThread();
  if (!result.has_value()) return ClientHasEnded();
  if (const auto& hold = StateOf(result->acquired.lock)) hold->is_blocking = true;
  return *std::move(result);
}

}  // namespace lockd::internal
