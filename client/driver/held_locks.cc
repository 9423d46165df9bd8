#include "client/driver/held_locks.h"

#include <atomic>

#include "client/driver/warnings.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

void HeldLocks::ShowRevocationsAndConversions(const client::SessionActions& actions) {
  for (const client::HoldLost& lost : actions.lost) {
    const std::shared_ptr<HoldState> hold = lost.is_revoked ? Find(lost.hold) : nullptr;
    if (hold == nullptr) continue;
    hold->is_revoked.store(true, std::memory_order_relaxed);
    hold->hold_deadline.Lose();
  }
  for (const client::HoldChanged& changed : actions.changed) {
    const std::shared_ptr<HoldState> hold = Find(changed.hold);
    if (hold != nullptr) hold->Show(changed.mode, changed.grant);
  }
}

void HeldLocks::ShowLostAndWanted(const client::SessionActions& actions) {
  for (const client::HoldLost& lost : actions.lost) {
    const std::shared_ptr<HoldState> hold = Find(lost.hold);
    if (hold != nullptr) hold->hold_deadline.Lose();
  }
  for (const client::OperationId wanted : actions.wanted) {
    const std::shared_ptr<HoldState> hold = Find(wanted);
    if (hold == nullptr || !hold->wanted.stop_possible()) continue;
    hold->is_wanted.store(true, std::memory_order_release);
    loop_.RequestStop(hold->wanted);
  }
}

void HeldLocks::ShowValueError(const client::SetValueDone& done) {
  const std::shared_ptr<HoldState> hold = Find(done.hold);
  if (hold == nullptr) return;
  const MutexLock lock(&hold->value_mutex);
  hold->value_error = done.message;
}

void HeldLocks::ReportLost(const client::SessionActions& actions) {
  for (const client::HoldLost& lost : actions.lost) Report(holds_.Take(lost.hold));
}

void HeldLocks::ReportAllLost() {
  for (const std::weak_ptr<HoldState>& lost : holds_.TakeAll()) Report(lost);
}

std::shared_ptr<HoldState> HeldLocks::Find(client::OperationId hold) {
  const std::weak_ptr<HoldState>* const found = holds_.Find(hold);
  return found == nullptr ? nullptr : found->lock();
}

void HeldLocks::Report(const std::weak_ptr<HoldState>& lost) {
  const std::shared_ptr<HoldState> hold = lost.lock();
  if (hold == nullptr) return;
  WarnOfLoss(*hold);
  loop_.RequestStop(hold->lost.Get());
}

}  // namespace lockd::internal
