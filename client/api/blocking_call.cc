#include "client/api/blocking_call.h"

#include <chrono>

#include "absl/cleanup/cleanup.h"
#include "client/driver/session_core.h"
#include "client/net/environment.h"

namespace lockd::internal {

void CallWaiter::Finish() {
  {
    const MutexLock lock(&mutex_);
    is_finished_ = true;
  }
  parker_.Wake();
}

void CallWaiter::Interrupt(std::function<void()> task) {
  {
    const MutexLock lock(&mutex_);
    task_ = std::move(task);
  }
  parker_.Wake();
}

bool CallWaiter::Wait(BackgroundLoop& loop, client::CallerIo* io,
                      boost::asio::cancellation_signal& signal, const std::stop_token& stop,
                      OnStop on_stop) {
  constexpr std::chrono::milliseconds kCallbackWait{500};
  const auto wake = [this] { parker_.Wake(); };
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
    WaitUntil(is_over, io);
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

void CallWaiter::WaitUntil(absl::FunctionRef<bool()> is_over, client::CallerIo* io) {
  if (client::Environment* environment = client::Environment::Get(); environment != nullptr) {
    environment->OnWait(is_over, kNeverLocal);
  }
  if (io != nullptr) return io->Wait(is_over, parker_);
  while (!is_over()) parker_.Park();
}

ReleaseStatus ReleaseAndWait(BackgroundLoop& loop, const std::shared_ptr<HoldState>& hold,
                             const std::stop_token& stop) {
  if (hold == nullptr) return ReleaseStatus::kNotHeld;
  client::CallerIo* const io = hold->validity->process.IsInherited()
                                   ? nullptr
                                   : hold->session->core()->loop().caller_io.get();
  bool has_started = false;
  const std::optional<ReleaseStatus> status =
      BlockingCall<ReleaseStatus>(loop, OnStop::kLeave, io).Run(stop, [&](auto, auto done) {
        has_started = true;
        StartBlockingRelease(*hold, std::move(done));
      });
  if (status.has_value()) return *status;
  if (!has_started) ReleaseHold(hold, false, nullptr);  // it may belong to another client
  return has_started && stop.stop_requested() ? ReleaseStatus::kUnavailable
                                              : ReleaseStatus::kSessionLost;
}

void ReleaseAndSend(DistributedLock lock) {
  const std::shared_ptr<HoldState> hold = TakeState(lock);
  if (hold != nullptr && !StartBlockingRelease(*hold, nullptr))
    AwaitSent(hold->session->core()->loop());
}

AcquireResult ResultOf(AcquireStatus status, std::string message) {
  return {.status = status, .lock = {}, .message = std::move(message)};
}

}  // namespace lockd::internal
