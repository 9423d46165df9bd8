#include "client/api/lock_deadline.h"

#include <algorithm>

#include <lockd/options.h>
#include <lockd/timed_lockable.h>
#include "client/net/world.h"

namespace lockd::internal {

LockDeadline::LockDeadline(std::chrono::milliseconds wait)
    : until_(wait < kEndlessWait ? BootClock::now() + std::max(wait, kTry) : kNoLimit),
      missed_status_(wait <= kTry ? AcquireStatus::kBusy : AcquireStatus::kTimedOut) {}

std::chrono::milliseconds LockDeadline::left() const {
  if (until_ == kNoLimit) return kWaitWithoutLimit;
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(until_ - BootClock::now()), kTry);
}

std::chrono::steady_clock::time_point LockDeadline::ToSteady() const {
  if (until_ == kNoLimit) return std::chrono::steady_clock::time_point::max();
  return std::chrono::steady_clock::now() + (until_ - BootClock::now());
}

void LockDeadline::AdvanceSimulatedTime(const std::function<bool()>& is_over) const {
  client::World* const world = client::World::Get();
  if (world != nullptr && !is_over()) world->OnWait(is_over, BootClock::ToLocal(until_));
}

void LockDeadline::Wait(CondVar* changed, Mutex* mutex) const {
  if (client::World::Get() != nullptr) {
    // The thread that advances the simulated time does not notify this one, so poll.
    changed->WaitUntil(mutex, std::chrono::steady_clock::now() + std::chrono::milliseconds(1));
  } else if (until_ == kNoLimit) {
    changed->Wait(mutex);
  } else {
    changed->WaitUntil(mutex, ToSteady());
  }
}

}  // namespace lockd::internal
