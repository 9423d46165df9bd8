// Conversions: a hold gets another mode, at once or when the lock's other holds allow it.

#include <optional>
#include <utility>

#include "protocol/base/reach.h"
#include "server/state/lock_database.h"
#include "server/state/lock_modes.h"

namespace lockd::state {

AcquireResult LockDatabase::Convert(uint32_t slot, const Acquire& command) {
  const Sequence acquire = command.mutation.sequence;
  const LockMode mode = command.spec.mode;
  const uint32_t id = sessions_.FindHold(slot, command.spec.more->converts);
  if (id == kNoRecord) return Outcome(AcquireOutcomeKind::kNoHold);
  const HoldRecord& hold = locks_.hold(id);
  const uint32_t lock = hold.lock;
  if (locks_[lock].name.view() != command.name || HoldIsDead(hold) || hold.is_revoked() ||
      !hold.is_convertible() || mode == LockMode::kPermits) {
    return Outcome(AcquireOutcomeKind::kNoHold);
  }
  const bool another_waits = locks_.ConversionAt(lock) != kNoRecord;
  if (IsDown(hold.spec.mode, mode) || (!another_waits && locks_.CanConvert(id, mode))) {
    DropConversionOf(id);
    const AcquireResult granted = Granted(ConvertHold(id, acquire, mode));
    freed_.push_back(lock);
    HandOn();
    return granted;
  }
  if (command.wait_ms == 0) {
    MarkForTry({command.name, mode}, id);
    return Outcome(AcquireOutcomeKind::kBusy);
  }
  if (another_waits) return Outcome(AcquireOutcomeKind::kDeadlock);
  const LimitKind limit = WaitLimit(slot, 1);
  if (limit != LimitKind::kNone) return Outcome(AcquireOutcomeKind::kLimit, limit);
  LOCKD_REACH(kConversionWaits);
  (void)WaitAt(lock, WaiterOf(slot, command), 0);
  // Whoever could be served and now has to let it go first: another one may be next.
  const uint32_t next = locks_.NextToTake(lock);
  if (next != kNoRecord) left_over_.emplace(locks_.waiter(next).position, lock);
  return Outcome(LeavesCycle(slot, acquire) ? AcquireOutcomeKind::kDeadlock
                                            : AcquireOutcomeKind::kQueued);
}

Grant LockDatabase::ConvertHold(uint32_t id, Sequence acquire, LockMode mode) {
  const HoldRecord& hold = locks_.hold(id);
  const uint32_t slot = hold.session_slot;
  const Sequence converts = hold.acquire;
  const FencingToken token = IsDown(hold.spec.mode, mode) ? hold.token : FencingToken(NextNumber());
  sessions_.RemoveAcquire(slot, converts);
  sessions_.AddAcquire(slot, acquire, AcquireRef::Holding(id));
  EndAwaitingMark(id);
  locks_.ConvertHold(id, acquire, mode, token);
  BeginAwaitingMark(id);
  if (hold.spec.more->is_wanted) {
    sessions_.RemoveWanted(slot, converts);
    sessions_.AddWanted(slot, acquire);
  }
  if (hold.awaits_mark()) MarkAtGrant(id);
  if (changes_ != nullptr) [[unlikely]]
    RecordConversion(id, converts);
  return GrantOf(id);
}

std::optional<uint64_t> LockDatabase::FinishConversion(uint32_t id) {
  const WaiterRecord waiter = locks_.waiter(id);
  const uint32_t hold = sessions_.FindHold(waiter.session_slot, waiter.spec.more->converts);
  if (HoldIsDead(locks_.hold(hold))) {
    FinishWaiter(id, Outcome(AcquireOutcomeKind::kNoHold));
    return std::nullopt;
  }
  LeaveQueue(id);
  const AcquireResult outcome = Granted(ConvertHold(hold, waiter.acquire, waiter.spec.mode));
  sessions_.AddOutcome(waiter.session_slot, waiter.acquire, outcome);
  if (waiter.queued_at != kNeverCluster) queue_waits_ms_->push_back(time_ - waiter.queued_at);
  events_->push_back(AcquireDone{waiter.session, waiter.acquire, outcome});
  return 0;
}

void LockDatabase::DropConversion(uint32_t waiter) {
  LOCKD_REACH(kConversionLosesItsHold);
  if (sessions_[locks_.waiter(waiter).session_slot].IsLiveAt(time_)) {
    FinishWaiter(waiter, Outcome(AcquireOutcomeKind::kNoHold));
  } else {
    RemoveWaiter(waiter);
  }
}

}  // namespace lockd::state
