// The lock half of LockDatabase: mutations that take effect exactly once, and what they do.

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "server/state/lock_database.h"

namespace lockd::state {
namespace {

const char* LimitOf(const AcquireResult& result) {
  return LimitName(result.limit);
}
const char* LimitOf(const SetValueResult& result) {
  return result.outcome == SetValueOutcome::kLimit ? LimitName(LimitKind::kValueBytesMax) : "";
}
template <typename Result>
const char* LimitOf(const Result&) {
  return "";
}

// The result type of each mutation.
template <typename C>
struct ResultOf;
template <>
struct ResultOf<Acquire> {
  using type = AcquireResult;
};
template <>
struct ResultOf<Release> {
  using type = ReleaseResult;
};
template <>
struct ResultOf<SetValue> {
  using type = SetValueResult;
};
template <>
struct ResultOf<Cancel> {
  using type = CancelResult;
};
template <>
struct ResultOf<Reconcile> {
  using type = ReconcileResult;
};

template <typename Result>
CommandResult Answer(const Result& result) {
  CommandResult answer;
  answer.limit = LimitOf(result);
  answer.value = result;
  return answer;
}

// What a session that is over still tells about one of its requests. A reply QUEUED is no outcome:
// such an acquire ended with its session.
template <typename Result>
std::optional<ReplyValue> LastWord(const Session& session, Sequence sequence) {
  const ReplyValue* reply = session.replies.Find(sequence);
  if (reply == nullptr || !std::holds_alternative<Result>(*reply)) return std::nullopt;
  return *reply;
}
template <>
std::optional<ReplyValue> LastWord<AcquireResult>(const Session& session, Sequence sequence) {
  const auto outcome = session.outcomes.find(sequence);
  if (outcome != session.outcomes.end()) return outcome->second.result;
  const ReplyValue* reply = session.replies.Find(sequence);
  const AcquireResult* result = reply == nullptr ? nullptr : std::get_if<AcquireResult>(reply);
  if (result == nullptr || result->kind == AcquireOutcomeKind::kQueued) return std::nullopt;
  return *result;
}

}  // namespace

// ---- Exactly once

template <typename Result>
LockDatabase::Admission LockDatabase::Admit(const Mutation& mutation) const {
  Admission admission;
  const auto refuse = [&admission](Refusal refusal) {
    admission.refusal = refusal;
    return admission;
  };
  admission.slot = sessions_.Find(mutation.session);
  if (admission.slot == kNoRecord) return refuse(Refusal::kSessionEnded);
  const Session& session = sessions_[admission.slot];
  if (!session.IsLiveAt(time_)) {
    // It can be found out what became of a request, but nothing changes any more.
    admission.acknowledged_through = session.acknowledged_through;
    admission.repeat = LastWord<Result>(session, mutation.sequence);
    if (!admission.repeat.has_value()) return refuse(Refusal::kSessionEnded);
    LOCKD_REACH(kEndedSessionTellsOutcome);
    return admission;
  }
  if (mutation.epoch != session.epoch) {
    LOCKD_REACH(kStaleEpochRefused);
    return refuse(Refusal::kStaleEpoch);
  }
  const Sequence through = std::max(session.acknowledged_through, mutation.acknowledged_through);
  if (mutation.sequence <= through) LOCKD_REACH(kSequenceBelowWindowRefused);
  if (mutation.sequence <= through || mutation.sequence - through > kSequenceWindow) {
    return refuse(Refusal::kBadSequence);
  }
  admission.acknowledged_through = through;
  if (const ReplyValue* reply = session.replies.Find(mutation.sequence)) {
    if (!std::holds_alternative<Result>(*reply)) return refuse(Refusal::kBadSequence);
    LOCKD_REACH(kRetryAnsweredFromReplyWindow);
    admission.repeat = *reply;
  }
  return admission;
}

template <typename C>
CommandResult LockDatabase::Commit(const Admission& admission, const C& command) {
  using Result = typename ResultOf<C>::type;
  if (admission.refusal != Refusal::kNone) return Refused(admission.refusal);
  const uint32_t slot = admission.slot;
  if (sessions_[slot].IsLiveAt(time_)) {
    sessions_.AcknowledgeThrough(slot, admission.acknowledged_through);
    sessions_.AcknowledgeOutcomes(slot, command.mutation.acknowledged_acquires);
  }
  if (admission.repeat.has_value()) return Answer(std::get<Result>(*admission.repeat));
  const Result result = Execute(slot, command);
  sessions_.AddReply(slot, command.mutation.sequence, result);
  return Answer(result);
}

CommandResult LockDatabase::Apply(const Acquire& command) {
  CommandResult answer = Commit(Admit<AcquireResult>(command.mutation), command);
  if (!cycle_.empty()) answer.cycle = std::exchange(cycle_, {});
  return answer;
}

CommandResult LockDatabase::Apply(const Release& command) {
  return Commit(Admit<ReleaseResult>(command.mutation), command);
}

CommandResult LockDatabase::Apply(const SetValue& command) {
  return Commit(Admit<SetValueResult>(command.mutation), command);
}

CommandResult LockDatabase::Apply(const Cancel& command) {
  Admission admission = Admit<CancelResult>(command.mutation);
  const bool new_here = admission.refusal == Refusal::kNone && !admission.repeat.has_value();
  if (new_here && command.acquire > admission.acknowledged_through) {
    // A cancelled acquire that was never seen is remembered, so it must lie within the window.
    const ReplyValue* target = sessions_[admission.slot].replies.Find(command.acquire);
    if (target != nullptr && !std::holds_alternative<AcquireResult>(*target)) {
      admission.refusal = Refusal::kInvalid;
    } else if (command.acquire - admission.acknowledged_through > kSequenceWindow) {
      admission.refusal = Refusal::kBadSequence;
    }
  }
  return Commit(admission, command);
}

CommandResult LockDatabase::Apply(const Reconcile& command) {
  return Commit(Admit<ReconcileResult>(command.mutation), command);
}

// ---- What the mutations do

AcquireResult LockDatabase::Execute(uint32_t slot, const Acquire& command) {
  const Sequence acquire = command.mutation.sequence;
  const HoldExtras& more = *command.spec.more;
  if (!more.converts.is_zero()) return Convert(slot, command);
  if (!more.value.empty() && locks_.value_bytes() + more.value.size() > kValuesBytesMax) {
    return Outcome(AcquireOutcomeKind::kLimit, LimitKind::kValueBytesMax);
  }
  const HashedName name = locks_.Hash(command.name);
  uint32_t lock = locks_.Find(name);
  const bool is_open =
      lock == kNoRecord || locks_.IsOpenTo(lock, command.spec.mode, more.permits, more.of);
  const size_t open = is_open ? 1 + CountOpen(more.also) : 0;
  const size_t names = 1 + more.also.size();
  if (open == names) {
    const LimitKind limit = HoldLimit(slot, names);
    if (limit != LimitKind::kNone) return Outcome(AcquireOutcomeKind::kLimit, limit);
    if (lock == kNoRecord) lock = locks_.Create(name);
    return Granted(GrantNames(lock, slot, acquire, command.spec));
  }
  if (command.wait_ms == 0) {
    if (!unmarked_.empty()) {
      MarkForTry(open == 0 ? Claim{command.name, command.spec.mode, more.permits, more.of}
                           : more.also[open - 1]);
    }
    return Outcome(AcquireOutcomeKind::kBusy);
  }
  LimitKind limit = WaitLimit(slot, names - open);
  if (limit == LimitKind::kNone && open > 0) limit = HoldLimit(slot, open);
  if (limit != LimitKind::kNone) return Outcome(AcquireOutcomeKind::kLimit, limit);

  if (lock == kNoRecord) lock = locks_.Create(name);
  AcquireResult queued = Outcome(AcquireOutcomeKind::kQueued);
  queued.waiters_before = WaitAt(lock, WaiterOf(slot, command), open);
  return LeavesCycle(slot, acquire) ? Outcome(AcquireOutcomeKind::kDeadlock) : queued;
}

WaiterRecord LockDatabase::WaiterOf(uint32_t slot, const Acquire& command) const {
  WaiterRecord waiter;
  waiter.session = sessions_[slot].id;
  waiter.acquire = command.mutation.sequence;
  waiter.session_slot = slot;
  waiter.spec = command.spec;
  if (command.wait_ms != kWaitForever) waiter.deadline = time_ + command.wait_ms;
  return waiter;
}

ReleaseResult LockDatabase::Execute(uint32_t slot, const Release& command) {
  uint32_t hold = kNoRecord;
  if (!command.acquire.is_zero()) {
    hold = sessions_.FindHold(slot, command.acquire);
  } else if (const uint32_t lock = locks_.Find(command.name); lock != kNoRecord) {
    const uint32_t named = locks_.FindHold(lock, command.token);
    // The token alone grants nothing: it is not a secret.
    if (named != kNoRecord && locks_.hold(named).session_slot == slot) {
      hold = WholeOf(named);
    }
  }
  sessions_.RemoveRevoked(slot, hold == kNoRecord ? command.acquire : locks_.hold(hold).acquire);
  if (hold == kNoRecord || HoldIsDead(locks_.hold(hold))) {
    LOCKD_REACH(kReleaseOfStaleToken);
    return {ReleaseOutcome::kStale};
  }
  EndHold(hold, HoldEnd::kReleased, command.is_unused);
  HandOn();
  return {ReleaseOutcome::kReleased};
}

SetValueResult LockDatabase::Execute(uint32_t slot, const SetValue& command) {
  const uint32_t id = sessions_.FindHold(slot, command.acquire);
  if (id == kNoRecord || HoldIsDead(locks_.hold(id))) return {SetValueOutcome::kStale};
  HoldExtras extras = *locks_.hold(id).spec.more;
  const uint64_t others = locks_.value_bytes() - extras.value.size();
  if (others + command.value.size() > kValuesBytesMax) return {SetValueOutcome::kLimit};
  extras.value = command.value;
  locks_.ChangeHold(id, std::move(extras));
  if (changes_ != nullptr) [[unlikely]]
    RecordValue(id);
  return {SetValueOutcome::kDone};
}

CancelResult LockDatabase::Execute(uint32_t slot, const Cancel& command) {
  const Session& session = sessions_[slot];
  const Sequence target = command.acquire;
  const auto known = [](const AcquireResult& outcome) {
    const bool granted = outcome.kind == AcquireOutcomeKind::kGranted;
    if (granted) LOCKD_REACH(kCancelTooLate);
    return CancelResult{granted ? CancelOutcome::kTooLate : CancelOutcome::kEnded, outcome};
  };
  const auto live = session.acquires.find(target);
  if (live != session.acquires.end() && live->second.is_waiting()) {
    const AcquireResult outcome = CancelWaiter(live->second.record());
    HandOn();
    if (outcome.kind == AcquireOutcomeKind::kTimedOut) return known(outcome);
    LOCKD_REACH(kCancelFindsWaiter);
    return {CancelOutcome::kCancelled, outcome};
  }
  if (const auto last_word = LastWord<AcquireResult>(session, target)) {
    return known(std::get<AcquireResult>(*last_word));
  }
  if (live != session.acquires.end()) {
    return known(Granted(GrantOf(live->second.record())));
  }
  const AcquireResult cancelled = Outcome(AcquireOutcomeKind::kCancelled);
  if (target <= session.acknowledged_through) return {CancelOutcome::kEnded, cancelled};
  sessions_.AddReply(slot, target, cancelled);
  return {CancelOutcome::kCancelled, cancelled};
}

ReconcileResult LockDatabase::Execute(uint32_t slot, const Reconcile& command) {
  const Session& session = sessions_[slot];
  ReconcileResult result;
  auto wanted = command.live_acquires.begin();
  auto at = session.acquires.upper_bound(command.after);
  while (at != session.acquires.end() && at->first <= command.watermark) {
    const Sequence acquire = at->first;
    const AcquireRef ref = at->second;
    wanted = std::lower_bound(wanted, command.live_acquires.end(), acquire);
    if (wanted != command.live_acquires.end() && *wanted == acquire) {
      ++at;
      continue;
    }
    if (!ref.is_waiting()) {
      if (HoldIsDead(locks_.hold(ref.record()))) {
        ++at;
        continue;
      }
      LOCKD_REACH(kReconcileReleasesOrphan);
      EndHold(ref.record(), HoldEnd::kReleased, /*is_unused=*/true);
      ++result.released;
    } else if (CancelWaiter(ref.record()).kind == AcquireOutcomeKind::kCancelled) {
      LOCKD_REACH(kReconcileCancelsOrphan);
      ++result.cancelled;
    }
    // The entry is gone from the map, and `at` with it.
    at = session.acquires.upper_bound(acquire);
  }
  ConfirmRevoked(slot, command);
  HandOn();
  return result;
}

}  // namespace lockd::state
