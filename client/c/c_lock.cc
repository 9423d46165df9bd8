#include "client/c/c_lock.h"

#include <mutex>
#include <string>
#include <utility>

#include <lockd/time_to_wait.h>
#include "absl/status/status.h"
#include "client/api/blocking_call.h"
#include "client/mutex/locking_thread.h"

namespace lockd::c {
namespace {

Outcome OutcomeOf(const DistributedLock& lock) {
  const absl::Status status = lock.ToStatus();
  return {status.ok() ? LOCKD_OK : LOCKD_LOST, std::string(status.message())};
}

}  // namespace

CLock::CLock(internal::MutexSessions sessions, DistributedLock lock)
    : sessions_(std::move(sessions)), lost_(lock.lost()), lock_(std::move(lock)) {}

void CLock::Read(absl::FunctionRef<void(const DistributedLock&)> read) const {
  const std::shared_lock guard(lock_mutex_);
  read(lock_);
}

Outcome CLock::Check() const {
  const std::shared_lock guard(lock_mutex_);
  return OutcomeOf(lock_);
}

Outcome CLock::Convert(LockMode mode, std::chrono::milliseconds wait, const std::stop_token& stop) {
  std::stop_source either;
  const auto cancel = [&either] { either.request_stop(); };
  const std::stop_callback when_stopped(stop, cancel);
  const std::stop_callback when_released(released_.get_token(), cancel);
  const std::shared_lock guard(lock_mutex_);
  if (Outcome held = OutcomeOf(lock_); !held.ok()) return held;

  const auto convert = [&](std::chrono::milliseconds limit) {
    return internal::ConvertAndWait(*sessions_.source()->shared()->loop.background, lock_, mode,
                                    {.wait = limit}, either.get_token());
  };
  internal::HoldState& hold = *internal::StateOf(lock_);
  const auto is_blocked_by_caller = [&] {
    return sessions_.FindOwnHold({Claim{.name = lock_.name(), .mode = mode}}, &hold) != nullptr;
  };
  wait = TimeToWait(wait);
  const bool may_deadlock = wait == kWaitWithoutLimit && is_blocked_by_caller();
  ConvertResult result = convert(may_deadlock ? internal::kLongWait : wait);
  if (may_deadlock && result.status == ConvertStatus::kTimedOut) {
    if (is_blocked_by_caller()) return {LOCKD_DEADLOCK, kOwnLockBlocks};
    result = convert(wait);
  }
  if (result.converted() && hold.thread != 0) hold.thread = internal::LockingThread::Current().id();
  return {StatusOf(result.status), std::string(result.ToStatus().message())};
}

void CLock::HandOn() {
  const std::shared_lock guard(lock_mutex_);
  if (const auto& hold = internal::StateOf(lock_)) hold->thread = 0;
}

Outcome CLock::Release() {
  released_.request_stop();
  on_loss_.Close();
  on_jeopardy_.Close();
  on_change_.Close();
  DistributedLock lock;
  {
    const std::scoped_lock guard(lock_mutex_);
    lock = std::move(lock_);
  }
  if (Outcome held = OutcomeOf(lock); !held.ok()) return held;
  const ReleaseStatus status = lock.Release();
  if (status == ReleaseStatus::kReleased) return {};
  if (status == ReleaseStatus::kUnavailable) {
    return {LOCKD_UNAVAILABLE, "no reply arrived in time; the release continues in the background"};
  }
  return {LOCKD_LOST, "the lock ended before the cluster confirmed the release"};
}

void CLock::OnLoss(std::function<void()> callback) {
  on_loss_.Set(lost_, std::move(callback));
}

void CLock::OnJeopardy(std::function<void()> callback) {
  std::stop_token jeopardy;
  Read([&](const DistributedLock& lock) { jeopardy = lock.jeopardy(); });
  on_jeopardy_.Set(jeopardy, std::move(callback));
}

void CLock::OnChange(StateCallback::Function callback) {
  std::shared_ptr<internal::HoldState> hold;
  Read([&](const DistributedLock& lock) { hold = internal::StateOf(lock); });
  on_change_.Set(hold, std::move(callback));
}

}  // namespace lockd::c
