// The session half of LockDatabase: leases, their ends, and clean-up.

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "server/state/lock_database.h"

namespace lockd::state {
namespace {

bool HasNonce(const Session& session, absl::string_view nonce) {
  return absl::string_view(session.nonce.data(), session.nonce.size()) == nonce;
}

HoldEnd HoldEndOf(SessionEndReason reason) {
  switch (reason) {
    case SessionEndReason::kClosed:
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

}  // namespace

// ---- Commands

CommandResult LockDatabase::Apply(const OpenSession& command) {
  const ClusterTime deadline = LeaseFromNow(command.ttl_ms);
  CommandResult result;
  SessionResult& opened = result.value.emplace<SessionResult>();
  uint32_t slot = sessions_.FindByNonce(command.nonce);
  if (slot != kNoRecord && sessions_[slot].IsLiveAt(time_)) {
    if (!sessions_[slot].IsRenewableAt(time_)) return Refused(Refusal::kSessionEnded);
    const bool is_anothers =
        sessions_[slot].principal && sessions_[slot].principal != command.principal;
    if (is_anothers && has_policy()) return Refused(Refusal::kWrongSecret);
    const ClusterTime renewed = LeaseFromNow(sessions_[slot].ttl_ms);
    sessions_.Attach(slot, renewed);
    deadlines_.Move(sessions_[slot].deadline_handle, renewed);
    LOCKD_REACH(kNonceFindsLiveSession);
    opened.found = true;
  } else {
    // Ended sessions are kept for a while, so they count too, or opening and closing in a loop
    // would grow without bound.
    const uint64_t live = sessions_.live_count();
    if (live >= settings_.sessions_max ||
        live + sessions_.kept_count() >= 2 * settings_.sessions_max) {
      return Refused(Refusal::kLimit, LimitKind::kSessionsMax);
    }
    if (HasAllItsSessions(*command.principal)) {
      return Refused(Refusal::kLimit, LimitKind::kSessionsQuota);
    }
    const SessionId id(NextNumber());
    slot = sessions_.Open(id, command, deadline);
    ArmSession(slot);
  }
  opened.session = sessions_[slot].id;
  opened.epoch = sessions_[slot].epoch;
  return result;
}

CommandResult LockDatabase::Apply(const AttachSession& command) {
  const uint32_t slot = sessions_.Find(command.session);
  if (slot == kNoRecord || !sessions_[slot].IsRenewableAt(time_)) {
    return Refused(Refusal::kSessionEnded);
  }
  if (!HasNonce(sessions_[slot], command.nonce)) return Refused(Refusal::kWrongSecret);
  return Attach(slot);
}

CommandResult LockDatabase::Apply(const TakeOverSession& command) {
  const uint32_t slot = sessions_.Find(command.session);
  if (slot == kNoRecord || !sessions_[slot].IsRenewableAt(time_)) {
    return Refused(Refusal::kSessionEnded);
  }
  if (HasNonce(sessions_[slot], command.new_nonce)) return Attach(slot);  // a repeat
  const uint32_t other = sessions_.FindByNonce(command.new_nonce);
  const bool is_taken = other != kNoRecord && sessions_[other].IsLiveAt(time_);
  if (is_taken || !HasNonce(sessions_[slot], command.nonce)) return Refused(Refusal::kWrongSecret);
  LOCKD_REACH(kSessionTakenOver);
  sessions_.ChangeNonce(slot, command.new_nonce);
  return Attach(slot);
}

CommandResult LockDatabase::Attach(uint32_t slot) {
  const Session& session = sessions_[slot];
  if (session.grace_deadline != kNeverCluster) LOCKD_REACH(kAttachTakesGraceBack);
  sessions_.Attach(slot, LeaseFromNow(session.ttl_ms));
  deadlines_.Move(session.deadline_handle, session.effective_deadline());

  CommandResult result;
  SessionResult& attached = result.value.emplace<SessionResult>();
  attached.session = session.id;
  attached.epoch = session.epoch;
  attached.found = true;
  attached.outcomes.reserve(session.outcomes.size());
  for (const auto& [acquire, outcome] : session.outcomes) {
    attached.outcomes.emplace_back(acquire, outcome.result);
  }
  return result;
}

CommandResult LockDatabase::Apply(const KeepAlives& command) {
  CommandResult result;
  std::vector<Refusal>& refusals = result.value.emplace<KeepAliveResults>().sessions;
  refusals.reserve(command.sessions.size());
  for (const KeepAlives::One& one : command.sessions) sessions_.Prefetch(one.session);
  for (const KeepAlives::One& one : command.sessions) {
    const uint32_t slot = sessions_.Find(one.session);
    const bool is_renewable = slot != kNoRecord && sessions_[slot].IsRenewableAt(time_);
    refusals.push_back(is_renewable ? CheckConnection(slot, one.epoch) : Refusal::kSessionEnded);
    if (refusals.back() == Refusal::kSessionEnded) LOCKD_REACH(kKeepAliveAfterTheEnd);
    if (refusals.back() != Refusal::kNone) continue;
    // A pending disconnect stays pending: the connection of this epoch is gone, however late its
    // last words are logged. Only an attach, on another connection, takes it back.
    sessions_.Renew(slot, LeaseFromNow(sessions_[slot].ttl_ms));
    deadlines_.Move(sessions_[slot].deadline_handle, sessions_[slot].effective_deadline());
    sessions_.AcknowledgeOutcomes(slot, one.acknowledged_acquires);
  }
  return result;
}

CommandResult LockDatabase::Apply(const CloseSession& command) {
  const uint32_t slot = sessions_.Find(command.session);
  const Refusal refusal = CheckConnection(slot, command.epoch);
  if (refusal != Refusal::kNone) return Refused(refusal);
  EndNow(slot, SessionEndReason::kClosed);
  return {};
}

CommandResult LockDatabase::Apply(const EndSession& command) {
  CommandResult result;
  EndSessionResult& ended = result.value.emplace<EndSessionResult>();
  const uint32_t slot = sessions_.Find(command.session);
  if (slot == kNoRecord || !sessions_[slot].IsLiveAt(time_)) return result;
  if (command.is_now) {
    EndNow(slot, SessionEndReason::kRevoked);
    ended.kind = EndSessionResult::Kind::kEnded;
    return result;
  }
  sessions_.Revoke(slot);
  ended = {EndSessionResult::Kind::kRevoked, sessions_[slot].effective_deadline()};
  return result;
}

CommandResult LockDatabase::Apply(const Disconnect& command) {
  const uint32_t slot = sessions_.Find(command.session);
  const Refusal refusal = CheckConnection(slot, command.epoch);
  if (refusal == Refusal::kStaleEpoch) LOCKD_REACH(kDisconnectOfStaleEpochIgnored);
  if (refusal != Refusal::kNone) return Refused(refusal);
  const Session& session = sessions_[slot];
  if (session.grace_ms == 0 || session.grace_deadline != kNeverCluster) return {};
  sessions_.ArmGrace(slot, LeaseFromNow(session.grace_ms));
  deadlines_.Move(session.deadline_handle, session.effective_deadline());
  return {};
}

void LockDatabase::ArmSession(uint32_t slot) {
  const Session& session = sessions_[slot];
  sessions_.set_deadline_handle(slot, deadlines_.Arm({session.armed_deadline(), session.id.value(),
                                                      DeadlineKind::kSession, slot}));
}

Refusal LockDatabase::CheckConnection(uint32_t slot, ConnectionEpoch epoch) const {
  if (slot == kNoRecord || !sessions_[slot].IsLiveAt(time_)) return Refusal::kSessionEnded;
  if (sessions_[slot].epoch != epoch) return Refusal::kStaleEpoch;
  return Refusal::kNone;
}

// ---- Ends

void LockDatabase::EndNow(uint32_t slot, SessionEndReason reason) {
  const uint64_t budget_max = settings_.cleanup_holds_max - 1;
  uint64_t budget = budget_max;
  BeginEnd(slot, reason, time_);
  ContinueEnd(slot, &budget);
  cleaned_up_ += budget_max - budget;
}

void LockDatabase::CleanUp() {
  uint64_t budget = settings_.cleanup_holds_max;
  const auto spend = [&budget](uint64_t units) { budget -= std::min(budget, units); };
  while (budget > 0 && NextDeadline() <= time_) {
    const DeadlineQueue::Entry due = deadlines_.earliest();
    switch (due.kind) {
      case DeadlineKind::kWait:
        spend(1 + DropDeadWaiter(due.record));
        HandOn();
        break;
      case DeadlineKind::kHold: {
        const HoldRecord& hold = locks_.hold(due.record);
        if (hold.state() == HoldState::kClosed) {
          spend(OpenNames(due.record));
          HandOn();
          break;
        }
        if (!hold.is_revoked()) LOCKD_REACH(kMaxHoldExpiry);
        // A dead session's end says all that there is to say, and a revoked hold's owner was told.
        if (sessions_[hold.session_slot].IsLiveAt(time_) && !hold.is_revoked()) {
          events_->push_back(HoldExpired{hold.session, hold.token});
        }
        spend(EndHold(due.record, HoldEnd::kMaxHold));
        HandOn();
        break;
      }
      case DeadlineKind::kSession: {
        const Session& session = sessions_[due.record];
        if (!session.ended) {
          --budget;
          const bool disconnected = session.grace_deadline <= session.deadline;
          if (disconnected) LOCKD_REACH(kGraceExpiry);
          if (!disconnected) LOCKD_REACH(kTtlExpiry);
          const bool is_revoked = session.end_reason == SessionEndReason::kRevoked;
          BeginEnd(due.record,
                   is_revoked     ? SessionEndReason::kRevoked
                   : disconnected ? SessionEndReason::kDisconnected
                                  : SessionEndReason::kExpired,
                   due.time);
          ContinueEnd(due.record, &budget);
        } else if (!session.acquires.empty()) {
          ContinueEnd(due.record, &budget);
        } else if (!session.settled) {
          // Its last waiters were dropped by grants in between.
          SettleEnd(due.record);
        } else {
          --budget;
          LOCKD_REACH(kKeptSessionForgotten);
          ForgetSession(due.record);
        }
        break;
      }
    }
  }
  cleaned_up_ += settings_.cleanup_holds_max - budget;
  cleaned_all_ = NextDeadline() > time_;
  if (!cleaned_all_) LOCKD_REACH(kCleanupBudgetExhausted);
}

void LockDatabase::BeginEnd(uint32_t slot, SessionEndReason reason, ClusterTime deadline) {
  sessions_.End(slot, reason, deadline, time_ + kEndedSessionKeptMs);
  deadlines_.Move(sessions_[slot].deadline_handle, deadline);
  events_->push_back(SessionEnded{sessions_[slot].id, reason});
}

void LockDatabase::ContinueEnd(uint32_t slot, uint64_t* budget) {
  const Session& session = sessions_[slot];
  const HoldEnd end = HoldEndOf(session.end_reason);
  while (*budget > 0 && !session.acquires.empty()) {
    const AcquireRef ref = session.acquires.begin()->second;
    const uint64_t units =
        ref.is_waiting() ? 1 + RemoveWaiter(ref.record()) : EndHold(ref.record(), end);
    *budget -= std::min(*budget, units);
  }
  HandOn();
  if (session.acquires.empty()) SettleEnd(slot);
}

void LockDatabase::SettleEnd(uint32_t slot) {
  const Session& session = sessions_[slot];
  if (session.remembers()) {
    sessions_.Settle(slot);
    deadlines_.Move(session.deadline_handle, session.kept_until);
  } else {
    ForgetSession(slot);
  }
}

void LockDatabase::ForgetSession(uint32_t slot) {
  deadlines_.Disarm(sessions_[slot].deadline_handle);
  sessions_.Forget(slot);
}

}  // namespace lockd::state
