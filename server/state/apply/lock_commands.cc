#include "server/state/apply/lock_commands.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "protocol/base/reach.h"
#include "server/state/apply/acquire_results.h"
#include "server/state/apply/budget.h"
#include "server/state/apply/exactly_once.h"
#include "server/state/apply/limit_checks.h"
#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

LimitKind LimitOf(const AcquireResult& result) {
  return result.limit;
}
LimitKind LimitOf(const SetValueResult& result) {
  if (result.outcome == SetValueOutcome::kQuota) return LimitKind::kValueBytesQuota;
  return result.outcome == SetValueOutcome::kLimit ? LimitKind::kValueBytesMax : LimitKind::kNone;
}
template <typename Result>
LimitKind LimitOf(const Result&) {
  return LimitKind::kNone;
}

template <typename Result>
CommandResult ToCommandResult(const Result& value) {
  CommandResult result;
  result.limit_kind = LimitOf(value);
  if (result.limit_kind != LimitKind::kNone) result.limit = LimitName(result.limit_kind);
  result.value = value;
  return result;
}

// Returns the record for an acquire that has to wait. Waiters::Enqueue assigns its position.
WaiterRecord MakeWaiter(const Tables& tables, SessionSlot session, const Acquire& command) {
  WaiterRecord waiter;
  waiter.session = tables.sessions[session].id;
  waiter.acquire = command.mutation.sequence;
  waiter.session_slot = session;
  waiter.spec = command.spec;
  if (command.wait_ms != kWaitForever) waiter.deadline = tables.time + command.wait_ms;
  return waiter;
}

// Returns the result of cancelling an acquire that already has a final outcome.
CancelResult AlreadyFinished(const AcquireResult& outcome) {
  const bool is_granted = outcome.kind == AcquireOutcomeKind::kGranted;
  if (is_granted) LOCKD_REACH(kCancelTooLate);
  return {is_granted ? CancelOutcome::kTooLate : CancelOutcome::kEnded, outcome};
}

}  // namespace

template <typename C>
CommandResult LockCommands::ExecuteOnce(const C& command) {
  const Admission admission = Admit(tables_, command);
  using Result = decltype(Execute(admission.session, command));
  if (admission.refusal != Refusal::kNone) return Refused(admission.refusal);
  Acknowledge(tables_, admission, command.mutation);
  if (admission.repeat.has_value()) return ToCommandResult(std::get<Result>(*admission.repeat));
  const Result result = Execute(admission.session, command);
  tables_.sessions.AddReply(admission.session, command.mutation.sequence, result);
  return ToCommandResult(result);
}

// ---- Acquire

CommandResult LockCommands::Apply(const Acquire& command) {
  CommandResult result = ExecuteOnce(command);
  if (!cycle_.empty()) result.cycle = std::exchange(cycle_, {});
  return result;
}

AcquireResult LockCommands::Execute(SessionSlot session, const Acquire& command) {
  LockTable& locks = tables_.locks;
  const HoldExtras& more = *command.spec.more;
  if (!more.converts.is_zero()) return Convert(session, command);
  if (!more.value.empty()) {
    const LimitKind limit = ValueLimit(tables_, session, more.value.size(), 0);
    if (limit != LimitKind::kNone) return OverLimit(limit);
  }
  const HashedName name = locks.Hash(command.name);
  LockSlot lock = locks.Find(name);
  const SessionId id = command.mutation.session;
  const bool is_open = !tables_.is_restore_delayed() &&
                       (lock == kNoRecord || locks.IsOpenTo(lock, DemandOf(id, command.spec)));
  const size_t available = is_open ? 1 + locks.CountOpen(id, more.also) : 0;
  const size_t names = 1 + more.also.size();
  if (available == names) {
    const LimitKind limit = HoldLimit(tables_, session, names);
    if (limit != LimitKind::kNone) return OverLimit(limit);
    if (lock == kNoRecord) lock = locks.Create(name);
    return Granted(holds_.GrantNames(lock, session, command.mutation.sequence, command.spec));
  }
  if (command.wait_ms == 0) {
    // kBusy would tell the caller that another one does the work.
    if (tables_.is_restore_delayed()) return OverLimit(LimitKind::kRestoreDelay);
    if (notices_.tracked_count() > 0) {  // Otherwise, avoid copying the name.
      notices_.MarkForTry(id, available == 0
                                  ? Claim{command.name, command.spec.mode, more.permits, more.of}
                                  : more.also[available - 1]);
    }
    return NotGranted(AcquireOutcomeKind::kBusy);
  }
  WaiterRecord record = MakeWaiter(tables_, session, command);
  record.is_absent = tables_.sessions[session].is_absent;
  const size_t reserved = record.is_absent ? 0 : available;
  LimitKind limit = WaitLimit(tables_, session, names - reserved);
  if (limit == LimitKind::kNone && reserved > 0) limit = HoldLimit(tables_, session, reserved);
  if (limit != LimitKind::kNone) return OverLimit(limit);

  if (lock == kNoRecord) lock = locks.Create(name);
  const WaiterSlot waiter = waiters_.Enqueue(lock, std::move(record), reserved);
  if (RemoveIfDeadlocked(waiter)) return NotGranted(AcquireOutcomeKind::kDeadlock);
  AcquireResult queued = NotGranted(AcquireOutcomeKind::kQueued);
  queued.waiters_before = locks[locks.waiter(waiter).lock].waiter_count - 1;
  return queued;
}

AcquireResult LockCommands::Convert(SessionSlot session, const Acquire& command) {
  const LockTable& locks = tables_.locks;
  const LockMode mode = command.spec.mode;
  const HoldSlot slot = tables_.sessions.FindHold(session, command.spec.more->converts);
  if (slot == kNoRecord) return NotGranted(AcquireOutcomeKind::kNoHold);
  const HoldRecord& hold = locks.hold(slot);
  const LockSlot lock = hold.lock;
  if (locks[lock].name.view() != command.name || tables_.IsDead(hold) || hold.is_revoked() ||
      !hold.is_convertible() || mode == LockMode::kPermits) {
    return NotGranted(AcquireOutcomeKind::kNoHold);
  }
  const bool another_waits = locks.ConversionAt(lock) != kNoRecord;
  if (IsDown(hold.spec.mode, mode) || (!another_waits && locks.CanConvert(slot, mode))) {
    waiters_.DropConversionOf(slot);
    const AcquireResult granted = Granted(holds_.Convert(slot, command.mutation.sequence, mode));
    context_.freed_locks().push_back(lock);
    granter_.HandOver();
    return granted;
  }
  if (command.wait_ms == 0) {
    notices_.MarkForTry(hold.session, {command.name, mode}, slot);
    return NotGranted(AcquireOutcomeKind::kBusy);
  }
  if (another_waits) return NotGranted(AcquireOutcomeKind::kDeadlock);
  const LimitKind limit = WaitLimit(tables_, session, 1);
  if (limit != LimitKind::kNone) return OverLimit(limit);
  LOCKD_REACH(kConversionWaits);
  const WaiterSlot waiter = waiters_.Enqueue(lock, MakeWaiter(tables_, session, command), 0);
  // The new conversion may block the waiter that the backlog lists for this lock. Another waiter
  // may then be next, and the backlog has to list that one.
  granter_.AddToBacklog(lock);
  return NotGranted(RemoveIfDeadlocked(waiter) ? AcquireOutcomeKind::kDeadlock
                                               : AcquireOutcomeKind::kQueued);
}

bool LockCommands::RemoveIfDeadlocked(WaiterSlot waiter) {
  cycle_ = waiters_.FindDeadlock(waiter);
  if (cycle_.empty() || tables_.locks.waiter(waiter).spec.more->is_inherited) return false;
  waiters_.Remove(waiter);
  granter_.HandOver();
  return true;
}

// ---- Release

CommandResult LockCommands::Apply(const Release& command) {
  return ExecuteOnce(command);
}

ReleaseResult LockCommands::Execute(SessionSlot session, const Release& command) {
  const LockTable& locks = tables_.locks;
  HoldSlot hold = kNoRecord;
  if (!command.acquire.is_zero()) {
    hold = tables_.sessions.FindHold(session, command.acquire);
  } else if (const LockSlot lock = locks.Find(command.name); lock != kNoRecord) {
    const HoldSlot named = locks.FindHold(lock, command.token);
    // A token is not a secret, so the hold must also belong to this session.
    if (named != kNoRecord && locks.hold(named).session_slot == session) {
      hold = tables_.WholeOf(named);
    }
  }
  tables_.sessions.RemoveRevoked(session,
                                 hold == kNoRecord ? command.acquire : locks.hold(hold).acquire);
  if (hold == kNoRecord || tables_.IsDead(locks.hold(hold))) {
    LOCKD_REACH(kReleaseOfStaleToken);
    return {ReleaseOutcome::kStale};
  }
  releaser_.End(hold, HoldEnd::kReleased, command.is_unused ? HoldUse::kUnused : HoldUse::kUsed);
  granter_.HandOver();
  return {ReleaseOutcome::kReleased};
}

// ---- SetValue

CommandResult LockCommands::Apply(const SetValue& command) {
  return ExecuteOnce(command);
}

SetValueResult LockCommands::Execute(SessionSlot session, const SetValue& command) {
  LockTable& locks = tables_.locks;
  const HoldSlot hold = tables_.sessions.FindHold(session, command.acquire);
  if (hold == kNoRecord || tables_.IsDead(locks.hold(hold))) return {SetValueOutcome::kStale};
  HoldExtras extras = *locks.hold(hold).spec.more;
  const LimitKind limit = ValueLimit(tables_, session, command.value.size(), extras.value.size());
  if (limit != LimitKind::kNone) {
    return {IsQuota(limit) ? SetValueOutcome::kQuota : SetValueOutcome::kLimit};
  }
  tables_.sessions.CountValueBytes(session, std::ssize(command.value) - std::ssize(extras.value));
  extras.value = command.value;
  locks.ChangeHold(hold, std::move(extras));
  context_.changes().RecordValue(hold);
  return {SetValueOutcome::kDone};
}

// ---- Cancel

CommandResult LockCommands::Apply(const Cancel& command) {
  return ExecuteOnce(command);
}

CancelResult LockCommands::Execute(SessionSlot session, const Cancel& command) {
  const Session& record = tables_.sessions[session];
  const Sequence target = command.acquire;
  const auto live = record.acquires.find(target);
  if (live != record.acquires.end() && live->second.is_waiting()) {
    const AcquireResult outcome = waiters_.Cancel(live->second.waiter());
    granter_.HandOver();
    if (outcome.kind != AcquireOutcomeKind::kCancelled) return AlreadyFinished(outcome);
    LOCKD_REACH(kCancelFindsWaiter);
    return {CancelOutcome::kCancelled, outcome};
  }
  if (const std::optional<AcquireResult> outcome = FinalOutcome(record, target)) {
    return AlreadyFinished(*outcome);
  }
  if (live != record.acquires.end()) {
    return AlreadyFinished(Granted(holds_.GrantOf(live->second.hold())));
  }
  const AcquireResult cancelled = NotGranted(AcquireOutcomeKind::kCancelled);
  if (target <= record.acknowledged_through) return {CancelOutcome::kEnded, cancelled};
  // The acquire has not arrived yet. If it arrives later, it gets this reply instead of being
  // executed.
  tables_.sessions.AddReply(session, target, cancelled);
  return {CancelOutcome::kCancelled, cancelled};
}

// ---- Reconcile

// Like ExecuteOnce, but a paused Reconcile stores no reply. Its retry executes it again, which
// continues the work, because the acquires that it has ended no longer exist.
CommandResult LockCommands::Apply(const Reconcile& command) {
  const Admission admission = Admit(tables_, command);
  if (admission.refusal != Refusal::kNone) return Refused(admission.refusal);
  Acknowledge(tables_, admission, command.mutation);
  if (admission.repeat.has_value()) {
    return ToCommandResult(std::get<ReconcileResult>(*admission.repeat));
  }
  const std::optional<ReconcileResult> result = Execute(admission.session, command);
  if (!result.has_value()) return Refused(Refusal::kLimit);
  tables_.sessions.AddReply(admission.session, command.mutation.sequence, *result);
  return ToCommandResult(*result);
}

std::optional<ReconcileResult> LockCommands::Execute(SessionSlot session,
                                                     const Reconcile& command) {
  const SequenceMap<AcquireRef>& acquires = tables_.sessions[session].acquires;
  ReconcileResult result;
  Budget budget(tables_.cluster.feature_level() >= 3 ? kReconcileUnitsMax : UINT64_MAX);
  auto listed = command.live_acquires.begin();
  auto at = acquires.upper_bound(command.after);
  while (at != acquires.end() && at->first <= command.watermark) {
    const Sequence acquire = at->first;
    const AcquireRef ref = at->second;
    listed = std::lower_bound(listed, command.live_acquires.end(), acquire);
    if (listed != command.live_acquires.end() && *listed == acquire) {
      ++at;
      continue;
    }
    if (budget.is_exhausted()) {
      granter_.HandOver();
      return std::nullopt;
    }
    budget.Spend((ref.is_waiting() ? 1 : 0) + tables_.NamesOf(ref) + tables_.BulkOfEnding(ref));
    if (!ref.is_waiting()) {
      if (tables_.IsDead(tables_.locks.hold(ref.hold()))) {
        ++at;
        continue;
      }
      LOCKD_REACH(kReconcileReleasesOrphan);
      releaser_.End(ref.hold(), HoldEnd::kReleased, HoldUse::kUnused);
      ++result.released;
    } else if (waiters_.Cancel(ref.waiter()).kind == AcquireOutcomeKind::kCancelled) {
      LOCKD_REACH(kReconcileCancelsOrphan);
      ++result.cancelled;
    }
    // Removing the acquire has invalidated `at`.
    at = acquires.upper_bound(acquire);
  }
  ConfirmRevoked(session, command);
  granter_.HandOver();
  return result;
}

void LockCommands::ConfirmRevoked(SessionSlot session, const Reconcile& command) {
  const std::vector<Sequence> revoked = tables_.sessions[session].revoked();
  // Removing from the end of the session's list is cheapest.
  for (auto acquire = revoked.rbegin(); acquire != revoked.rend(); ++acquire) {
    const bool is_covered = *acquire > command.after && *acquire <= command.watermark;
    if (is_covered &&
        !std::binary_search(command.live_acquires.begin(), command.live_acquires.end(), *acquire)) {
      tables_.sessions.RemoveRevoked(session, *acquire);
    }
  }
}

// ---- Unlock

CommandResult LockCommands::Apply(const Unlock& command) {
  const LockTable& locks = tables_.locks;
  CommandResult result;
  UnlockResult& unlocked = result.value.emplace<UnlockResult>();
  if (command.name.empty()) {
    if (EndRestoreDelay(command.token)) unlocked.kind = UnlockResult::Kind::kFreed;
    return result;
  }
  const LockSlot lock = locks.Find(command.name);
  if (lock == kNoRecord) return result;
  if (command.token.is_zero() && locks.HoldsOf(lock) > 1) {
    unlocked.kind = UnlockResult::Kind::kSeveral;
    return result;
  }
  const HoldSlot hold =
      command.token.is_zero() ? locks[lock].first_hold : locks.FindHold(lock, command.token);
  if (hold == kNoRecord) return result;
  // A reservation has a number, but that number is not a token.
  if (!command.token.is_zero() && locks.hold(hold).state() == HoldState::kReserved) return result;
  unlocked = releaser_.ForceUnlock(hold, command.is_now);
  granter_.HandOver();
  return result;
}

bool LockCommands::EndRestoreDelay(FencingToken token) {
  if (token.value() < tables_.restore_delay.token) return false;
  if (tables_.is_restore_delayed()) {
    tables_.restore_delay.until = tables_.time;
    granter_.RebuildBacklog();
    granter_.HandOver();
  }
  return true;
}

}  // namespace lockd::state
