#include "client/mutex/lock_deadline.h"

#include <algorithm>
#include <utility>

#include <lockd/detail/timed_lockable.h>
#include <lockd/options.h>
#include "client/net/environment.h"

namespace lockd::internal {

using std::chrono::milliseconds;

bool IsTimeSimulated() {
  return client::Environment::Get() != nullptr;
}

LockDeadline::LockDeadline(milliseconds wait, std::stop_token stop)
    : until_(wait < milliseconds(kEndlessWait) ? BootClock::now() + std::max(wait, kTry)
                                               : kNoLimit),
      is_try_(wait <= kTry),
      stop_(std::move(stop)) {}

// A timed call gets at least 1 ms. Zero would mean a try, which may wait for its reply for the
// whole operation timeout.
milliseconds LockDeadline::left() const {
  if (is_try_) return kTry;
  if (!has_limit()) return kWaitWithoutLimit;
  return std::max(std::chrono::ceil<milliseconds>(until_ - BootClock::now()), milliseconds(1));
}

AcquireStatus LockDeadline::missed_status() const {
  if (is_cancelled()) return AcquireStatus::kCancelled;
  return is_try_ ? AcquireStatus::kBusy : AcquireStatus::kTimedOut;
}

void LockDeadline::Await(Mutex* mutex, CondVar* changed, absl::FunctionRef<bool()> is_ready) const {
  const std::stop_callback when_stopped(stop_, [&] {
    const MutexLock lock(mutex);
    changed->NotifyAll();
  });
  const auto is_over = [&] {
    const MutexLock lock(mutex);
    return is_ready() || is_cancelled();
  };
  if (client::Environment* environment = client::Environment::Get(); environment != nullptr) {
    if (!is_over()) environment->Sleep(is_over, BootClock::ToLocal(until_));
    return;
  }

  const MutexLock lock(mutex);
  while (!is_ready() && !has_passed()) {
    if (has_limit()) {
      changed->WaitUntil(mutex, std::chrono::steady_clock::now() + (until_ - BootClock::now()));
    } else {
      changed->Wait(mutex);
    }
  }
}

}  // namespace lockd::internal
