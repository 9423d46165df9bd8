#include "server/state/apply/waiters.h"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/base/reach.h"
#include "server/state/apply/acquire_results.h"

namespace lockd::state {
namespace {

Claim ClaimOf(const LockTable& locks, LockSlot lock, const HoldSpec& spec) {
  return {std::string(locks[lock].name.view()), spec.mode, spec.more->permits, spec.more->of};
}

// Turns the reservations in a copy of a waiter's record back into claims, and returns its first lock.
LockSlot RewindToFirstName(const LockTable& locks, WaiterRecord* waiter) {
  std::vector<Claim> claims = {ClaimOf(locks, waiter->lock, waiter->spec)};
  for (HoldSlot part = waiter->reserved; part != kNoRecord; part = locks.hold(part).next_part) {
    claims.push_back(ClaimOf(locks, locks.hold(part).lock, locks.hold(part).spec));
  }
  // The order of the reservations differs between replicas.
  std::ranges::sort(claims, {}, &Claim::name);
  HoldExtras more = *waiter->spec.more;
  more.also.insert(more.also.begin(), claims.begin() + 1, claims.end());
  more.permits = claims.front().permits;
  more.of = claims.front().of;
  waiter->spec.more.Set(std::move(more));
  waiter->spec.mode = claims.front().mode;
  waiter->reserved = kNoRecord;
  if (waiter->first_position != 0) waiter->position = std::exchange(waiter->first_position, 0);
  return locks.Find(claims.front().name);
}

// A wait that a restore has outlasted fails like a try.
AcquireResult TimedOut(const Tables& tables, const WaiterRecord& waiter) {
  return waiter.deadline < tables.restore_delay.until ? OverLimit(LimitKind::kRestoreDelay)
                                                      : NotGranted(AcquireOutcomeKind::kTimedOut);
}

}  // namespace

WaiterSlot Waiters::Enqueue(LockSlot lock, WaiterRecord waiter, size_t available) {
  if (available > 0) lock = holds_.Reserve(lock, available, &waiter);
  if (waiter.first_position == 0 && tables_.cluster.feature_level() >= 6) {
    waiter.first_position = waiter.position;  // 0 for a new request
  }
  waiter.position = tables_.NextNumber();
  if (tables_.cluster.feature_level() >= 2) waiter.queued_at = tables_.time;
  const WaiterSlot slot = Add(lock, waiter);
  context_.changes().RecordWaiter(LockChangeKind::kQueued, slot);
  return slot;
}

WaiterSlot Waiters::Add(LockSlot lock, const WaiterRecord& waiter) {
  LockTable& locks = tables_.locks;
  SessionTable& sessions = tables_.sessions;
  const WaiterSlot slot =
      waiter.is_conversion()
          ? locks.AddConversion(sessions.FindHold(waiter.session_slot, waiter.spec.more->converts),
                                waiter)
          : locks.Enqueue(lock, waiter);
  if (waiter.spec.more) {
    dependences_.Add(waiter, slot);
    sessions.CountValueBytes(waiter.session_slot, std::ssize(waiter.spec.more->value));
  }
  notices_.OnLockChanged(lock);
  sessions.AddAcquire(waiter.session_slot, waiter.acquire, AcquireRef::Waiting(slot));
  sessions.CountWaiting(waiter.session_slot, static_cast<int64_t>(waiter.names()));
  if (waiter.deadline != kNeverCluster) {
    locks.set_waiter_deadline_handle(
        slot, tables_.deadlines.Arm({waiter.deadline, waiter.position, slot}));
  }
  return slot;
}

void Waiters::SetAbsent(WaiterSlot slot, bool is_absent) {
  if (is_absent) LOCKD_REACH(kWaiterBecomesAbsent);
  if (!is_absent) LOCKD_REACH(kAbsentWaiterReturns);
  WaiterRecord waiter = tables_.locks.waiter(slot);
  waiter.is_absent = is_absent;
  if (waiter.reserved == kNoRecord) {
    Dequeue(slot);
    Add(waiter.lock, waiter);
    context_.freed_locks().push_back(waiter.lock);
    return;
  }
  const LockSlot first = RewindToFirstName(tables_.locks, &waiter);
  waiter.queued_at = tables_.time;
  Remove(slot);
  const WaiterSlot moved = Add(first, waiter);
  context_.changes().RecordWaiter(LockChangeKind::kQueued, moved);
  if (tables_.IsLive(waiter.session_slot)) FinishIfDeadlocked(moved);
}

void Waiters::FinishIfDeadlocked(WaiterSlot slot) {
  if (tables_.locks.waiter(slot).spec.more->is_inherited) return;
  std::vector<CycleStep> cycle = FindDeadlock(slot);
  if (!cycle.empty()) Finish(slot, NotGranted(AcquireOutcomeKind::kDeadlock), std::move(cycle));
}

void Waiters::Dequeue(WaiterSlot slot) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  if (waiter.spec.more) {
    dependences_.Remove(waiter, slot);
    tables_.sessions.CountValueBytes(waiter.session_slot, -std::ssize(waiter.spec.more->value));
  }
  tables_.deadlines.Disarm(waiter.deadline_handle);
  tables_.sessions.RemoveAcquire(waiter.session_slot, waiter.acquire);
  tables_.sessions.CountWaiting(waiter.session_slot, -static_cast<int64_t>(waiter.names()));
  const LockSlot lock = waiter.lock;
  tables_.locks.RemoveWaiter(slot);
  notices_.OnLockChanged(lock);  // The next waiter may need more permits than this one did.
}

uint64_t Waiters::Remove(WaiterSlot slot) {
  const LockSlot lock = tables_.locks.waiter(slot).lock;
  const HoldSlot reserved = tables_.locks.waiter(slot).reserved;
  context_.changes().RecordWaiter(LockChangeKind::kLeft, slot);
  Dequeue(slot);
  context_.freed_locks().push_back(lock);  // A waiter behind this one may now be grantable.
  return holds_.FreeNames(reserved);
}

uint64_t Waiters::Finish(WaiterSlot slot, const AcquireResult& outcome,
                         std::vector<CycleStep> cycle) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  const SessionSlot session = waiter.session_slot;
  AcquireDone done{waiter.session, waiter.acquire, outcome, std::move(cycle)};
  const uint64_t reservations = Remove(slot);
  tables_.sessions.AddOutcome(session, done.acquire, outcome);
  context_.Emit(std::move(done));
  return reservations;
}

uint64_t Waiters::Expire(WaiterSlot slot) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  if (!tables_.IsLive(waiter.session_slot)) return Remove(slot);
  return Finish(slot, TimedOut(tables_, waiter));
}

AcquireResult Waiters::Cancel(WaiterSlot slot) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  if (waiter.deadline <= tables_.time || !tables_.IsLive(waiter.session_slot)) {
    const AcquireResult timed_out = TimedOut(tables_, waiter);
    Expire(slot);
    return timed_out;
  }
  const AcquireResult cancelled = NotGranted(AcquireOutcomeKind::kCancelled);
  Finish(slot, cancelled);
  return cancelled;
}

void Waiters::DropConversion(WaiterSlot slot) {
  LOCKD_REACH(kConversionLosesItsHold);
  if (tables_.IsLive(tables_.locks.waiter(slot).session_slot)) {
    Finish(slot, NotGranted(AcquireOutcomeKind::kNoHold));
  } else {
    Remove(slot);
  }
}

std::vector<CycleStep> Waiters::FindDeadlock(WaiterSlot slot) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  // Nothing waits for a new request that has no reservations and declares no dependences.
  if (waiter.reserved == kNoRecord && DependencesOf(waiter) == 0) return {};
  std::vector<CycleStep> cycle =
      FindCycle(tables_.locks, tables_.sessions, dependences_, slot, &context_.deadlock_budget());
  if (!cycle.empty()) LOCKD_REACH(kDeadlockFound);
  if (cycle.size() > 1) LOCKD_REACH(kDeadlockOfSeveral);
  return cycle;
}

}  // namespace lockd::state
