// NaiveLockDatabase: absent sessions and their waits.
#include <algorithm>
#include <utility>

#include "tests/support/naive_lock_database.h"

namespace lockd::state {

CommandResult NaiveLockDatabase::Do(const MarkAbsent& command) {
  const Refusal refusal = CheckConnection(command.session, command.epoch);
  if (refusal == Refusal::kNone) SetAbsent(sessions_.at(command.session), true);
  return Refused(refusal);
}

void NaiveLockDatabase::SetAbsent(Session& session, bool is_absent) {
  if (std::exchange(session.is_absent, is_absent) == is_absent) return;
  session.sweep_from = Sequence(0);
  Sweep(session);
}

void NaiveLockDatabase::SetAbsent(Request& request, bool is_absent) {
  request.is_absent = is_absent;
  for (size_t i = 0; i <= request.taken.size(); ++i) fresh_.insert(request.claims[i].name);
  if (request.taken.empty()) return;
  request.taken.clear();
  request.position = request.first_position;
  request.came = time_;
  if (IsLive(sessions_.at(request.session)) && !request.is_inherited && WaitsForItself(request)) {
    Finish(request, Outcome(AcquireOutcomeKind::kDeadlock));
  }
}

void NaiveLockDatabase::Sweep(Session& session) {
  const std::optional<Sequence> from = std::exchange(session.sweep_from, std::nullopt);
  if (NamesMissingOf(session.id) == 0) return;
  for (const Sequence acquire : AcquiresOf(session.id)) {
    if (acquire < from) continue;
    if (sweep_budget_ == 0) {
      session.sweep_from = acquire;
      return;
    }
    --sweep_budget_;
    Request& request = *FindRequest(session.id, acquire);
    if (!request.waits() || request.is_conversion() || request.is_absent == session.is_absent)
      continue;
    sweep_budget_ -= std::min<uint64_t>(sweep_budget_, request.taken.size());
    SetAbsent(request, session.is_absent);
  }
}

void NaiveLockDatabase::ContinueSweeps() {
  for (auto& [id, session] : sessions_) {
    if (!session.sweep_from || sweep_budget_ == 0) continue;
    const uint64_t most_left = sweep_budget_ - 1;
    Sweep(session);
    sweep_budget_ = std::min(sweep_budget_, most_left);
    HandOn();
  }
}

}  // namespace lockd::state
