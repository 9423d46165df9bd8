#include "server/node/clients/requests/disconnects.h"

#include <cstdint>

namespace lockd::node {
namespace {

constexpr int64_t kAbsentAfterMs = 1'000;
// Sessions whose connections end within this time share their commits.
constexpr int64_t kDepartureBatchMs = 100;
constexpr uint64_t kDisconnectInstructions = 1'500;  // an estimate for the TurnBudget

}  // namespace

void Disconnects::Report() {
  while (NextWakeup() <= context_.now && context_.budget.Allows(Work::kDisconnects)) {
    context_.budget.Spend(kDisconnectInstructions);
    if (links_.has_orphans()) {
      OnOrphan(links_.TakeOrphan());
      continue;
    }
    const SessionBinding gone = departures_.front().binding;
    departures_.pop_front();
    if (SessionOf(gone) == nullptr) continue;
    group_commit_.Add(state::MarkAbsent{gone.session, gone.epoch}, kCommandOverheadBytes, Nobody{},
                      2 * kCleanUpBytes);
  }
}

void Disconnects::OnOrphan(const Orphan& orphan) {
  const SessionBinding& binding = orphan.binding;
  if (!context_.is_serving) return;
  if (orphan.starts_grace && context_.database->SessionGraceMs(binding.session) != 0) {
    group_commit_.Add(state::Disconnect{binding.session, binding.epoch}, kCommandOverheadBytes,
                      Nobody{});
  }
  const state::Session* const session = SessionOf(binding);
  if (session == nullptr || orphan.is_polling) return;
  if (session->waits == 0 && !orphan.had_requests) return;
  const LocalTime earliest = AddMs(context_.now, kAbsentAfterMs);
  const bool joins_batch = !departures_.empty() && departures_.back().absent_at >= earliest;
  departures_.push_back(
      {binding, joins_batch ? departures_.back().absent_at : AddMs(earliest, kDepartureBatchMs)});
}

const state::Session* Disconnects::SessionOf(const SessionBinding& binding) const {
  if (!context_.is_serving || !context_.database->SessionIsLive(binding.session)) return nullptr;
  const state::SessionTable& sessions = context_.database->sessions();
  const state::Session& session = sessions[sessions.Find(binding.session)];
  return session.epoch == binding.epoch ? &session : nullptr;
}

}  // namespace lockd::node
