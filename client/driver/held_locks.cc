#include "client/driver/held_locks.h"

#include <atomic>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "protocol/base/mutex.h"
#include "protocol/base/text.h"

namespace lockd::internal {

void WarnOfLoss(const Warnings& warnings, HoldState& hold, const char* why_session_ends) {
  constexpr uint64_t kLinesPerSessionMax = 10;
  SessionValidityState& session = *hold.validity;
  if (session.is_ended_by_program || hold.is_loss_logged.exchange(true)) return;
  const char* cause = hold.WhyLost();
  if (!hold.is_revoked && (why_session_ends != nullptr || session.deadline.Get().is_zero())) {
    const uint64_t earlier = session.holds_lost_with_session++;
    if (earlier == kLinesPerSessionMax)
      warnings.WarnUnlessQuiet("lost more locks of the same session");
    if (earlier >= kLinesPerSessionMax) return;
    cause = why_session_ends != nullptr
                ? why_session_ends
                : "its session was not renewed in time, or was ended by the cluster";
  }
  warnings.WarnUnlessQuiet(
      absl::StrCat("lost the lock ", QuoteForLog(hold.asked.name), ": ", cause));
}

void HeldLocks::Observe(client::OperationId hold, std::shared_ptr<HoldObserver> observer) {
  const std::shared_ptr<HoldState> state = Find(hold);
  const bool has_ended = holds_.Find(hold) == nullptr || (state != nullptr && state->is_revoked);
  if (has_ended) return observer->OnState(SessionState::kLost);
  if (is_in_jeopardy_) observer->OnState(SessionState::kJeopardy);
  std::vector<std::shared_ptr<HoldObserver>>& all = observers_[hold];
  if (all.size() == all.capacity()) {
    std::erase_if(all, [](const auto& each) { return each->is_over(); });
    all.reserve(2 * all.size());
  }
  all.push_back(std::move(observer));
}

void HeldLocks::CancelObservers() {
  for (const auto& [hold, all] : observers_) {
    for (const std::shared_ptr<HoldObserver>& observer : all) observer->Cancel();
  }
}

void HeldLocks::EndObservers(client::OperationId hold, SessionState state) {
  const auto ended = observers_.extract(hold);
  if (ended.empty()) return;
  for (const std::shared_ptr<HoldObserver>& observer : ended.mapped()) observer->OnState(state);
}

void HeldLocks::ShowJeopardy(bool is_in_jeopardy) {
  if (std::exchange(is_in_jeopardy_, is_in_jeopardy) == is_in_jeopardy) return;
  for (const auto& [id, all] : observers_) {
    // A hold that has just ended must not seem to recover.
    const std::shared_ptr<HoldState> hold = Find(id);
    if (hold == nullptr || hold->WasLost()) continue;
    for (const std::shared_ptr<HoldObserver>& observer : all) {
      observer->OnState(is_in_jeopardy ? SessionState::kJeopardy : SessionState::kHealthy);
    }
  }
}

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
    const auto observed = observers_.find(wanted);
    if (observed == observers_.end()) continue;
    for (const std::shared_ptr<HoldObserver>& observer : observed->second) observer->OnWanted();
  }
}

void HeldLocks::ShowValueError(const client::SetValueDone& done) {
  const std::shared_ptr<HoldState> hold = Find(done.hold);
  if (hold == nullptr) return;
  const MutexLock lock(&hold->value_mutex);
  hold->value_error = done.message;
}

void HeldLocks::ReportLost(const client::SessionActions& actions) {
  for (const client::HoldLost& lost : actions.lost) {
    if (holds_.Find(lost.hold) != nullptr) lost_.insert(lost.hold);
    // A revoked hold stays until its release, so that exit() does not confirm the revocation.
    Report(lost.is_revoked ? std::weak_ptr(Find(lost.hold)) : holds_.Take(lost.hold));
    EndObservers(lost.hold, SessionState::kLost);
  }
}

void HeldLocks::ReportAllLost() {
  holds_.ForEach([this](client::OperationId hold, const auto&) { lost_.insert(hold); });
  for (const std::weak_ptr<HoldState>& lost : holds_.TakeAll()) Report(lost);
  for (const auto& [hold, all] : std::exchange(observers_, {})) {
    for (const auto& observer : all) observer->OnState(SessionState::kLost);
  }
}

std::shared_ptr<HoldState> HeldLocks::Find(client::OperationId hold) {
  const std::weak_ptr<HoldState>* const found = holds_.Find(hold);
  return found == nullptr ? nullptr : found->lock();
}

void HeldLocks::Report(const std::weak_ptr<HoldState>& lost) {
  const std::shared_ptr<HoldState> hold = lost.lock();
  if (hold == nullptr) return;
  WarnOfLoss(*loop_.warnings, *hold);
  loop_.RequestStop(hold->lost.Get());
}

}  // namespace lockd::internal
