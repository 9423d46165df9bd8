#include "server/state/apply/absences.h"

#include <cstdint>

namespace lockd::state {

void Absences::ContinueSweeps() {
  const SessionTable& sessions = tables_.sessions;
  while (has_backlog() && !context_.sweep_budget().is_exhausted()) {
    const SessionSlot slot = sessions.Find(*sessions.unswept().begin());
    const uint64_t left = context_.sweep_budget().left();
    Sweep(slot, sessions[slot].is_absent, sessions[slot].sweep_from);
    if (context_.sweep_budget().left() == left) context_.sweep_budget().Spend(1);
  }
}

void Absences::Sweep(SessionSlot slot, bool is_absent, Sequence from) {
  const Session& session = tables_.sessions[slot];
  Budget& budget = context_.sweep_budget();
  auto at = session.waits == 0 ? session.acquires.end() : session.acquires.lower_bound(from);
  while (at != session.acquires.end() && !budget.is_exhausted()) {
    const auto [acquire, ref] = *at;
    uint64_t units = 1;
    if (ref.is_waiting()) {
      const WaiterRecord& waiter = tables_.locks.waiter(ref.waiter());
      if (waiter.is_absent != is_absent && !waiter.is_conversion()) {
        units += tables_.NamesOf(ref) + tables_.BulkOfEnding(ref);
        waiters_.SetAbsent(ref.waiter(), is_absent);
      }
    }
    budget.Spend(units);
    context_.AddCleanedUp(units);
    at = session.acquires.upper_bound(acquire);  // SetAbsent has invalidated it.
  }
  tables_.sessions.SetAbsence(slot, is_absent,
                              at == session.acquires.end() ? Sequence(0) : at->first);
  granter_.HandOver();
}

}  // namespace lockd::state
