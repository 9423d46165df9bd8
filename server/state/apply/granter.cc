#include "server/state/apply/granter.h"

#include <vector>

#include "protocol/base/reach.h"
#include "server/state/apply/acquire_results.h"
#include "server/state/apply/limit_checks.h"

namespace lockd::state {

void Granter::HandOver() {
  std::vector<LockSlot>& freed = context_.freed_locks();
  if (freed.empty() && (backlog_.empty() || context_.grant_budget().is_exhausted())) return;
  if (tables_.is_restore_delayed()) return EraseUnused();
  // The common case needs no sets, and so no allocation.
  if (freed.size() == 1 && backlog_.empty() && tables_.locks[freed.front()].modes == kNoRecord) {
    HandOverExclusive();
  } else {
    HandOverInPositionOrder(/*dropped=*/false);
  }
}

void Granter::EraseUnused() {
  LockTable& locks = tables_.locks;
  for (const LockSlot lock : context_.freed_locks()) {
    const bool is_unused = locks.slab().IsLive(lock) && locks[lock].first_hold == kNoRecord &&
                           locks[lock].waiter_count == 0;
    if (is_unused) locks.Erase(lock);
  }
  context_.freed_locks().clear();
}

// Whether a lock has ModeCounts differs between replicas, so this must have exactly the effects of
// HandOverInPositionOrder, including those on the budget.
void Granter::HandOverExclusive() {
  LockTable& locks = tables_.locks;
  const LockSlot lock = context_.freed_locks().front();
  const WaiterSlot next = locks.NextToTake(lock);
  if (next != kNoRecord && !locks.waiter(next).has_one_name()) {
    return HandOverInPositionOrder(/*dropped=*/false);
  }
  context_.freed_locks().clear();
  if (next == kNoRecord) {
    if (locks[lock].first_hold == kNoRecord) locks.Erase(lock);
  } else if (!ServeAndCharge(next, /*is_fresh=*/true)) {
    HandOverInPositionOrder(/*dropped=*/true);
  }
}

void Granter::HandOverInPositionOrder(bool dropped) {
  LockTable& locks = tables_.locks;
  const Budget& budget = context_.grant_budget();
  // The next waiter at a fresh lock may be served even if the budget is exhausted. Waiters at all
  // other locks go through the backlog.
  absl::btree_set<LockSlot> fresh;
  absl::btree_set<Candidate> at_fresh_locks;
  const auto examine = [&](LockSlot lock) {
    if (!locks.slab().IsLive(lock)) return;
    if (locks[lock].first_hold == kNoRecord && locks[lock].waiter_count == 0) {
      fresh.erase(lock);
      locks.Erase(lock);
      return;
    }
    const WaiterSlot next = locks.NextToTake(lock);
    if (next == kNoRecord) return;
    (fresh.contains(lock) ? at_fresh_locks : backlog_).emplace(locks.waiter(next).position, lock);
  };
  const auto examine_freed = [&](bool are_fresh) {
    std::vector<LockSlot>& freed = context_.freed_locks();
    if (freed.size() > 1) LOCKD_REACH(kSeveralLocksFreedAtOnce);
    if (are_fresh) fresh.insert(freed.begin(), freed.end());
    for (const LockSlot lock : freed) examine(lock);
    freed.clear();
  };
  examine_freed(!dropped || !is_bounded());
  for (;;) {
    const bool may_use_backlog = !budget.is_exhausted() && !backlog_.empty();
    if (at_fresh_locks.empty() && !may_use_backlog) break;
    const bool is_backlog_first =
        at_fresh_locks.empty() || (may_use_backlog && *backlog_.begin() < *at_fresh_locks.begin());
    absl::btree_set<Candidate>& from = is_backlog_first ? backlog_ : at_fresh_locks;
    const Candidate candidate = *from.begin();
    const LockSlot lock = candidate.second;
    from.erase(from.begin());
    if (const WaiterSlot next = WaiterOf(candidate); next != kNoRecord) {
      const bool is_fresh =
          fresh.erase(lock) > 0 && (!is_bounded() || locks.waiter(next).has_one_name());
      if (is_fresh || !is_bounded() || !budget.is_exhausted()) {
        const bool is_taken = ServeAndCharge(next, is_fresh);
        if (is_taken && dropped) LOCKD_REACH(kGrantToWaiterAfterDeadWaiter);
        dropped = !is_taken;
      }
    }
    examine_freed(!is_bounded());
    examine(lock);
  }
}

// ---- The backlog

void Granter::RebuildBacklog() {
  backlog_.clear();
  const SlotSet<LockRecord>& contended = tables_.locks.contended();
  const uint64_t end = contended.end_index();
  for (uint64_t at = contended.Next(0, end); at < end; at = contended.Next(at + 1, end)) {
    AddToBacklog(LockSlot(static_cast<uint32_t>(at)));
  }
}

void Granter::AddToBacklog(LockSlot lock) {
  if (tables_.is_restore_delayed()) return;
  const WaiterSlot next = tables_.locks.NextToTake(lock);
  if (next != kNoRecord) backlog_.emplace(tables_.locks.waiter(next).position, lock);
}

void Granter::PruneBacklog() {
  while (!backlog_.empty()) {
    const Candidate first = *backlog_.begin();
    if (WaiterOf(first) != kNoRecord) {
      LOCKD_REACH(kHandingOnLeftToNextEntry);
      return;
    }
    backlog_.erase(backlog_.begin());
    // Another waiter may be next at this lock now.
    if (tables_.locks.slab().IsLive(first.second)) AddToBacklog(first.second);
  }
}

WaiterSlot Granter::WaiterOf(const Candidate& candidate) const {
  const auto [position, lock] = candidate;
  const LockTable& locks = tables_.locks;
  if (!locks.slab().IsLive(lock)) return kNoRecord;
  const WaiterSlot next = locks.NextToTake(lock);
  return next != kNoRecord && locks.waiter(next).position == position ? next : kNoRecord;
}

// ---- Serving one waiter

bool Granter::ServeAndCharge(WaiterSlot slot, bool is_fresh) {
  Budget& budget = context_.grant_budget();
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  if (tables_.charges_bulk()) budget.Spend(tables_.locks.BulkOf(waiter));
  const uint64_t reserved =
      waiter.reserved != kNoRecord && is_bounded() ? tables_.NamesOf(AcquireRef::Waiting(slot)) : 0;
  const std::optional<uint64_t> further = Serve(slot);
  if (further.has_value() || is_bounded()) {
    budget.Spend(reserved + further.value_or(0) + (is_fresh ? 0 : 1));
  }
  // A waiter of a dead session causes no event, so the node would not notice this work otherwise.
  if (!further.has_value()) context_.AddCleanedUp(1 + reserved);
  return further.has_value();
}

std::optional<uint64_t> Granter::Serve(WaiterSlot slot) {
  const WaiterRecord& queued = tables_.locks.waiter(slot);
  // The session may have died or the wait timed out, and the clean-up may not have reached it yet.
  const Session& session = tables_.sessions[queued.session_slot];
  const bool is_live = session.IsLiveAt(tables_.time);
  if (!is_live || queued.deadline <= tables_.time) {
    if (is_live) LOCKD_REACH(kWaitTimesOutInSameEntry);
    if (!is_live && !session.ended) LOCKD_REACH(kWaiterSessionExpiresInSameEntry);
    waiters_.Expire(slot);
    return std::nullopt;
  }
  if (queued.is_conversion()) return ServeConversion(slot);
  if (session.is_absent) {  // The sweep has not reached this waiter yet.
    waiters_.SetAbsent(slot, true);
    return std::nullopt;
  }
  const size_t further = tables_.locks.CountOpen(queued.session, queued.spec.more->also);
  const LimitKind limit = HoldLimit(tables_, queued.session_slot, 1 + further);
  if (limit != LimitKind::kNone) {
    waiters_.Finish(slot, OverLimit(limit));
    return std::nullopt;
  }
  WaiterRecord waiter = queued;  // Dequeue destroys the record.
  if (further < waiter.spec.more->also.size()) {
    context_.changes().RecordWaiter(LockChangeKind::kLeft, slot);
    waiters_.Dequeue(slot);
    const LockSlot lock = waiter.lock;
    waiters_.FinishIfDeadlocked(waiters_.Enqueue(lock, std::move(waiter), 1 + further));
    return further;
  }
  waiters_.Dequeue(slot);
  context_.changes().BeginServing(waiter);
  ReportGrant(waiter, holds_.GrantNames(waiter.lock, waiter.session_slot, waiter.acquire,
                                        waiter.spec, waiter.reserved));
  return further;
}

std::optional<uint64_t> Granter::ServeConversion(WaiterSlot slot) {
  const WaiterRecord waiter = tables_.locks.waiter(slot);
  const HoldSlot hold = tables_.sessions.FindHold(waiter.session_slot, waiter.spec.more->converts);
  if (tables_.IsDead(tables_.locks.hold(hold))) {
    waiters_.Finish(slot, NotGranted(AcquireOutcomeKind::kNoHold));
    return std::nullopt;
  }
  waiters_.Dequeue(slot);
  context_.changes().BeginServing(waiter);
  ReportGrant(waiter, holds_.Convert(hold, waiter.acquire, waiter.spec.mode));
  return 0;
}

void Granter::ReportGrant(const WaiterRecord& waiter, const Grant& grant) {
  const AcquireResult outcome = Granted(grant);
  tables_.sessions.AddOutcome(waiter.session_slot, waiter.acquire, outcome);
  if (waiter.queued_at != kNeverCluster) context_.AddQueueWait(tables_.time - waiter.queued_at);
  context_.Emit(AcquireDone{waiter.session, waiter.acquire, outcome});
}

}  // namespace lockd::state
