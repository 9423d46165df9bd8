#include "server/state/apply/session_lifecycle.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "server/state/apply/limit_checks.h"

namespace lockd::state {
namespace {

bool HasNonce(const Session& session, absl::string_view nonce) {
  return absl::string_view(session.nonce.data(), session.nonce.size()) == nonce;
}

HoldEnd HoldEndOf(SessionEndReason reason) {
  switch (reason) {
    case SessionEndReason::kClosed:
    case SessionEndReason::kGivenBack:
    case SessionEndReason::kCutOff:
      return HoldEnd::kReleased;
    case SessionEndReason::kExpired:
      return HoldEnd::kExpired;
    case SessionEndReason::kDisconnected:
      return HoldEnd::kDisconnected;
    case SessionEndReason::kRevoked:
      return HoldEnd::kRevoked;
    case SessionEndReason::kRefounded:
      return HoldEnd::kUnknown;
  }
  LOCKD_UNREACHABLE("a session that ended by ", static_cast<int>(reason));
}

// Returns the reason for ending a session whose deadline has come.
SessionEndReason ReasonOfExpiry(const Session& session) {
  const bool is_disconnected = session.grace_deadline <= session.deadline;
  if (is_disconnected) LOCKD_REACH(kGraceExpiry);
  if (!is_disconnected) LOCKD_REACH(kTtlExpiry);
  if (session.end_reason == SessionEndReason::kRevoked) return SessionEndReason::kRevoked;
  return is_disconnected ? SessionEndReason::kDisconnected : SessionEndReason::kExpired;
}

SessionEndReason ReasonOf(const CloseSession& command) {
  if (command.is_unused) return SessionEndReason::kGivenBack;
  return command.is_cut_off ? SessionEndReason::kCutOff : SessionEndReason::kClosed;
}

HoldUse HoldUseOf(SessionEndReason reason) {
  if (reason == SessionEndReason::kGivenBack) return HoldUse::kUnused;
  return reason == SessionEndReason::kCutOff ? HoldUse::kCutOff : HoldUse::kUsed;
}

// Returns true if the session's only acquire is a hold whose maximum has passed for its client.
bool IsOverdue(const Tables& tables, const Session& session) {
  if (session.acquires.size() != 1 || session.waits != 0) return false;
  const HoldRecord& hold = tables.locks.hold(session.acquires.begin()->second.hold());
  return hold.spec.max_hold_ms != 0 && hold.granted_at + hold.spec.max_hold_ms <= tables.time;
}

CommandResult Closed(CloseOutcome outcome) {
  CommandResult result;
  result.value = CloseResult{outcome};
  return result;
}

}  // namespace

// ---- Commands

CommandResult SessionLifecycle::Apply(const OpenSession& command) {
  SessionTable& sessions = tables_.sessions;
  // This also counts if the open is refused, because its client then gives up.
  if (command.follows_unanswered) ++tables_.unanswered_opens;
  const int64_t first_ms =
      command.confirm_within_ms != 0 ? command.confirm_within_ms : command.ttl_ms;
  const ClusterTime deadline = tables_.LeaseFromNow(first_ms);
  CommandResult result;
  SessionResult& opened = result.value.emplace<SessionResult>();
  SessionSlot slot = sessions.FindByNonce(command.nonce);
  if (slot != kNoRecord && tables_.IsLive(slot)) {
    const Session& session = sessions[slot];
    if (!session.IsRenewableAt(tables_.time)) return Refused(Refusal::kSessionEnded);
    const bool has_other_principal = session.principal && session.principal != command.principal;
    if (has_other_principal && tables_.cluster.has_policy()) return Refused(Refusal::kWrongSecret);
    const ClusterTime renewed = tables_.LeaseFromNow(session.renewal_ms());
    sessions.Attach(slot, renewed);
    tables_.deadlines.Move(session.deadline_handle, renewed);
    LOCKD_REACH(kNonceFindsLiveSession);
    opened.found = true;
    absences_.Set(slot, false);
  } else {
    const LimitKind limit = SessionLimit(tables_, *command.principal);
    if (limit != LimitKind::kNone) return Refused(Refusal::kLimit, limit);
    // A retry on the evicted session gets kSessionEnded, so nothing takes effect twice.
    const SessionSlot evicted = IsSessionTableFull(tables_) ? sessions.SettledToEvict() : kNoRecord;
    if (evicted != kNoRecord) Forget(evicted);
    slot = sessions.Open(SessionId(tables_.NextNumber()), command, deadline);
    ArmDeadline(slot);
    if (tables_.cluster.feature_level() >= 7) {
      int64_t& longest_ms = tables_.restore_delay.longest_ttl_ms;
      longest_ms = std::max(longest_ms, command.ttl_ms);
    }
  }
  opened.session = sessions[slot].id;
  opened.epoch = sessions[slot].epoch;
  return result;
}

CommandResult SessionLifecycle::Apply(const AttachSession& command) {
  const SessionTable& sessions = tables_.sessions;
  const SessionSlot slot = sessions.Find(command.session);
  if (slot == kNoRecord || !sessions[slot].IsRenewableAt(tables_.time)) {
    return Refused(Refusal::kSessionEnded);
  }
  if (!HasNonce(sessions[slot], command.nonce)) return Refused(Refusal::kWrongSecret);
  if (!command.skips_confirmation) tables_.sessions.Confirm(slot);
  return Attach(slot);
}

CommandResult SessionLifecycle::Apply(const TakeOverSession& command) {
  SessionTable& sessions = tables_.sessions;
  const SessionSlot slot = sessions.Find(command.session);
  if (slot == kNoRecord || !sessions[slot].IsRenewableAt(tables_.time)) {
    return Refused(Refusal::kSessionEnded);
  }
  if (!HasNonce(sessions[slot], command.new_nonce)) {  // Otherwise this is a retry.
    const SessionSlot other = sessions.FindByNonce(command.new_nonce);
    const bool is_taken = other != kNoRecord && tables_.IsLive(other);
    if (is_taken || !HasNonce(sessions[slot], command.nonce)) return Refused(Refusal::kWrongSecret);
    LOCKD_REACH(kSessionTakenOver);
    sessions.ChangeNonce(slot, command.new_nonce);
  }
  sessions.Confirm(slot);
  return Attach(slot);
}

CommandResult SessionLifecycle::Attach(SessionSlot slot) {
  const Session& session = tables_.sessions[slot];
  if (session.grace_deadline != kNeverCluster) LOCKD_REACH(kAttachTakesGraceBack);
  tables_.sessions.Attach(slot, tables_.LeaseFromNow(session.renewal_ms()));
  tables_.deadlines.Move(session.deadline_handle, session.effective_deadline());

  CommandResult result;
  SessionResult& attached = result.value.emplace<SessionResult>();
  attached.session = session.id;
  attached.epoch = session.epoch;
  attached.found = true;
  attached.outcomes.reserve(session.outcomes.size());
  for (const auto& [acquire, outcome] : session.outcomes) {
    attached.outcomes.emplace_back(acquire, outcome.result);
  }
  absences_.Set(slot, false);  // The resulting grants are events.
  return result;
}

CommandResult SessionLifecycle::Apply(const KeepAlives& command) {
  SessionTable& sessions = tables_.sessions;
  CommandResult result;
  std::vector<Refusal>& refusals = result.value.emplace<KeepAliveResults>().sessions;
  refusals.reserve(command.sessions.size());
  for (const KeepAlives::One& one : command.sessions) sessions.Prefetch(one.session);
  for (const KeepAlives::One& one : command.sessions) {
    const SessionSlot slot = sessions.Find(one.session);
    const bool is_renewable = slot != kNoRecord && sessions[slot].IsRenewableAt(tables_.time);
    refusals.push_back(is_renewable ? CheckConnection(slot, one.epoch) : Refusal::kSessionEnded);
    if (refusals.back() == Refusal::kSessionEnded) LOCKD_REACH(kKeepAliveAfterTheEnd);
    if (refusals.back() != Refusal::kNone) continue;
    // A keep-alive does not cancel a pending disconnect, because it may have been logged after its
    // connection closed. Only an attach on a new connection does.
    const Session& session = sessions[slot];
    sessions.Renew(slot, tables_.LeaseFromNow(session.renewal_ms()));
    tables_.deadlines.Move(session.deadline_handle, session.effective_deadline());
    sessions.AcknowledgeOutcomes(slot, one.acknowledged_acquires);
  }
  return result;
}

CommandResult SessionLifecycle::Apply(const CloseSession& command) {
  const SessionSlot slot = tables_.sessions.Find(command.session);
  if (!command.nonce.empty()) return CloseByNonce(slot, command);
  const Refusal refusal = CheckConnection(slot, command.epoch);
  if (refusal != Refusal::kNone) return Refused(refusal);
  EndNow(slot, ReasonOf(command));
  return {};
}

CommandResult SessionLifecycle::CloseByNonce(SessionSlot slot, const CloseSession& command) {
  if (slot == kNoRecord) return Refused(Refusal::kSessionEnded);
  const Session& session = tables_.sessions[slot];
  const bool is_own = HasNonce(session, command.nonce);
  const bool is_revoked = !session.revoked().empty();
  if (!session.IsRenewableAt(tables_.time)) {
    const bool was_closed = session.ended && HoldEndOf(session.end_reason) == HoldEnd::kReleased;
    return was_closed && is_own && !is_revoked ? Closed(CloseOutcome::kAlreadyClosed)
                                               : Refused(Refusal::kSessionEnded);
  }
  if (!is_own) return Refused(Refusal::kWrongSecret);
  // A close would be a release, without the lock-delay, and hide from the next holder how it ended.
  if (!is_revoked && IsOverdue(tables_, session)) return Closed(CloseOutcome::kLost);
  const bool is_lost = is_revoked || session.acquires.size() == session.waits;
  EndNow(slot, ReasonOf(command));
  return Closed(is_lost ? CloseOutcome::kLost : CloseOutcome::kClosed);
}

CommandResult SessionLifecycle::Apply(const EndSession& command) {
  CommandResult result;
  EndSessionResult& ended = result.value.emplace<EndSessionResult>();
  const SessionSlot slot = tables_.sessions.Find(command.session);
  if (slot == kNoRecord || !tables_.IsLive(slot)) return result;
  if (command.is_now) {
    EndNow(slot, SessionEndReason::kRevoked);
    ended.kind = EndSessionResult::Kind::kEnded;
    return result;
  }
  tables_.sessions.Revoke(slot);
  if (tables_.cluster.feature_level() >= 6) absences_.Set(slot, true);
  ended = {EndSessionResult::Kind::kRevoked, tables_.sessions[slot].effective_deadline()};
  return result;
}

CommandResult SessionLifecycle::Apply(const Disconnect& command) {
  const SessionSlot slot = tables_.sessions.Find(command.session);
  const Refusal refusal = CheckConnection(slot, command.epoch);
  if (refusal == Refusal::kStaleEpoch) LOCKD_REACH(kDisconnectOfStaleEpochIgnored);
  if (refusal != Refusal::kNone) return Refused(refusal);
  const Session& session = tables_.sessions[slot];
  if (session.grace_ms == 0 || session.grace_deadline != kNeverCluster) return {};
  tables_.sessions.ArmGrace(slot, tables_.LeaseFromNow(session.grace_ms));
  tables_.deadlines.Move(session.deadline_handle, session.effective_deadline());
  return {};
}

CommandResult SessionLifecycle::Apply(const AbandonSession& command) {
  const SessionSlot slot = tables_.sessions.Find(command.session);
  if (slot == kNoRecord || !tables_.IsLive(slot)) return Refused(Refusal::kSessionEnded);
  const Session& session = tables_.sessions[slot];
  if (!HasNonce(session, command.nonce)) return Refused(Refusal::kWrongSecret);
  if (command.is_lost) {
    EndNow(slot, ReasonOfExpiry(session));
    return {};
  }
  const ClusterTime deadline = tables_.LeaseFromNow(std::min(command.grace_ms, session.grace_ms));
  if (session.grace_ms == 0 || session.grace_deadline <= deadline) return {};
  LOCKD_REACH(kSessionAbandoned);
  tables_.sessions.ArmGrace(slot, deadline);
  tables_.deadlines.Move(session.deadline_handle, session.effective_deadline());
  return {};
}

CommandResult SessionLifecycle::Apply(const MarkAbsent& command) {
  const SessionSlot slot = tables_.sessions.Find(command.session);
  const Refusal outdated = CheckConnection(slot, command.epoch);
  if (outdated != Refusal::kNone) return Refused(outdated);
  absences_.Set(slot, true);
  return {};
}

Refusal SessionLifecycle::CheckConnection(SessionSlot slot, ConnectionEpoch epoch) const {
  if (slot == kNoRecord || !tables_.IsLive(slot)) return Refusal::kSessionEnded;
  if (tables_.sessions[slot].epoch != epoch) return Refusal::kStaleEpoch;
  return Refusal::kNone;
}

void SessionLifecycle::ArmDeadline(SessionSlot slot) {
  const Session& session = tables_.sessions[slot];
  tables_.sessions.set_deadline_handle(
      slot, tables_.deadlines.Arm({session.armed_deadline(), session.id.value(), slot}));
}

// ---- Ending a session

void SessionLifecycle::Expire(SessionSlot slot, Budget* budget) {
  const Session& session = tables_.sessions[slot];
  if (!session.ended) {
    budget->Spend(1);
    BeginEnd(slot, ReasonOfExpiry(session), tables_.deadlines.Get(session.deadline_handle).time);
    ContinueEnd(slot, budget);
  } else if (!session.acquires.empty()) {
    ContinueEnd(slot, budget);
  } else if (!session.settled) {
    // Hand-overs have removed its last waiters since the previous entry.
    Settle(slot);
  } else {
    budget->Spend(1);
    LOCKD_REACH(kKeptSessionForgotten);
    Forget(slot);
  }
}

void SessionLifecycle::Discard(SessionId session) {
  const SessionSlot slot = tables_.sessions.Find(session);
  tables_.sessions.End(slot, SessionEndReason::kClosed, tables_.time, tables_.time);
  Forget(slot);
}

void SessionLifecycle::EndNow(SessionSlot slot, SessionEndReason reason) {
  // BeginEnd costs one unit.
  const uint64_t units = tables_.cluster.settings().cleanup_holds_max - 1;
  Budget budget(units);
  BeginEnd(slot, reason, tables_.time);
  ContinueEnd(slot, &budget);
  context_.AddCleanedUp(units - budget.left());
}

void SessionLifecycle::BeginEnd(SessionSlot slot, SessionEndReason reason, ClusterTime deadline) {
  const Session& session = tables_.sessions[slot];
  tables_.sessions.End(slot, reason, deadline, tables_.time + kEndedSessionKeptMs);
  tables_.deadlines.Move(session.deadline_handle, deadline);
  context_.Emit(SessionEnded{session.id, reason});
}

void SessionLifecycle::ContinueEnd(SessionSlot slot, Budget* budget) {
  const Session& session = tables_.sessions[slot];
  const HoldEnd end = HoldEndOf(session.end_reason);
  const HoldUse use = HoldUseOf(session.end_reason);
  while (!budget->is_exhausted() && !session.acquires.empty()) {
    const AcquireRef ref = session.acquires.begin()->second;
    budget->Spend(tables_.BulkOfEnding(ref));
    budget->Spend(ref.is_waiting() ? 1 + waiters_.Remove(ref.waiter())
                                   : releaser_.End(ref.hold(), end, use));
  }
  granter_.HandOver();
  if (session.acquires.empty()) Settle(slot);
}

void SessionLifecycle::Settle(SessionSlot slot) {
  const Session& session = tables_.sessions[slot];
  // Outcomes would count towards `waiters_max` for a minute. Those that a retry can still ask for
  // are among the replies too.
  if (tables_.cluster.feature_level() >= 3) tables_.sessions.DropOutcomes(slot);
  if (session.remembers()) {
    tables_.sessions.Settle(slot);
    tables_.deadlines.Move(session.deadline_handle, session.kept_until);
  } else {
    Forget(slot);
  }
}

void SessionLifecycle::Forget(SessionSlot slot) {
  tables_.deadlines.Disarm(tables_.sessions[slot].deadline_handle);
  tables_.sessions.Forget(slot);
}

// ---- Restoring from a backup

// The full TTL counts, because a session may have been confirmed after the backup.
int64_t SessionLifecycle::LongestTtlMs() const {
  const Slab<Session>& slab = tables_.sessions.slab();
  int64_t longest_ms = tables_.restore_delay.longest_ttl_ms;
  for (const SessionSlot slot : slab.live_slots())
    longest_ms = std::max(longest_ms, slab[slot].ttl_ms);
  return longest_ms;
}

ClusterTime SessionLifecycle::EndAllForRefounding() {
  const Slab<Session>& slab = tables_.sessions.slab();
  const int64_t ttl_ms = LongestTtlMs();
  const ClusterTime delayed_until = ttl_ms == 0 ? tables_.time : tables_.LeaseFromNow(ttl_ms);
  for (const SessionSlot slot : slab.live_slots()) EndForRefounding(slot, delayed_until);
  // No waiters are left, so HandOver grants nothing. It only erases the locks that were left empty
  // when the waiters' reservations were freed.
  granter_.RebuildBacklog();
  granter_.HandOver();
  return delayed_until;
}

// An ended session frees its holds at its deadline, so a later deadline acts as a lock-delay.
void SessionLifecycle::EndForRefounding(SessionSlot slot, ClusterTime delayed_until) {
  const Session& session = tables_.sessions[slot];
  if (session.settled) return;
  std::vector<WaiterSlot> waiting;
  for (const auto& [acquire, ref] : session.acquires) {
    if (ref.is_waiting()) waiting.push_back(ref.waiter());
  }
  for (const WaiterSlot waiter : waiting) waiters_.Remove(waiter);
  if (session.ended) {
    tables_.sessions.PutOffEnd(slot, delayed_until);  // Its clean-up was in progress.
  } else {
    tables_.sessions.End(slot, SessionEndReason::kRefounded, delayed_until,
                         tables_.time + kEndedSessionKeptMs);
  }
  tables_.deadlines.Move(session.deadline_handle, delayed_until);
  // Settling would forget a session without replies, but Refound may need its TTL.
  if (session.acquires.empty() && !session.replies.empty()) Settle(slot);
}

}  // namespace lockd::state
