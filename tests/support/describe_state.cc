#include "tests/support/describe_state.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "server/state/members.h"

namespace lockd::state {
namespace {

using absl::StrAppend;
using absl::StrCat;

const char* Name(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "ok";
    case Refusal::kSessionEnded:
      return "session-ended";
    case Refusal::kStaleEpoch:
      return "stale-epoch";
    case Refusal::kBadSequence:
      return "bad-sequence";
    case Refusal::kWrongSecret:
      return "wrong-secret";
    case Refusal::kLimit:
      return "limit";
    case Refusal::kInvalid:
      return "invalid";
  }
  return "?";
}

const char* Name(AcquireOutcomeKind kind) {
  switch (kind) {
    case AcquireOutcomeKind::kQueued:
      return "queued";
    case AcquireOutcomeKind::kGranted:
      return "granted";
    case AcquireOutcomeKind::kBusy:
      return "busy";
    case AcquireOutcomeKind::kTimedOut:
      return "timed-out";
    case AcquireOutcomeKind::kCancelled:
      return "cancelled";
    case AcquireOutcomeKind::kLimit:
      return "limit";
    case AcquireOutcomeKind::kDeadlock:
      return "deadlock";
    case AcquireOutcomeKind::kNoHold:
      return "no-hold";
  }
  return "?";
}

std::string Name(LockMode mode) {
  const LockModeRow* const row = FindLockMode(mode);
  return row == nullptr ? "?" : std::string(row->abbreviation);
}

const char* Name(HoldState state) {
  switch (state) {
    case HoldState::kHeld:
      return "held";
    case HoldState::kReserved:
      return "reserved";
    case HoldState::kClosed:
      return "closed";
  }
  return "?";
}

const char* Name(UnlockResult::Kind kind) {
  switch (kind) {
    case UnlockResult::Kind::kNotHeld:
      return "not-held";
    case UnlockResult::Kind::kSeveral:
      return "several";
    case UnlockResult::Kind::kRevoked:
      return "revoked";
    case UnlockResult::Kind::kFreed:
      return "freed";
    case UnlockResult::Kind::kTooMany:
      return "too-many";
  }
  return "?";
}

const char* Name(EndSessionResult::Kind kind) {
  switch (kind) {
    case EndSessionResult::Kind::kNoSuchSession:
      return "no-such-session";
    case EndSessionResult::Kind::kRevoked:
      return "revoked";
    case EndSessionResult::Kind::kEnded:
      return "ended";
  }
  return "?";
}

const char* Name(SetValueOutcome outcome) {
  switch (outcome) {
    case SetValueOutcome::kDone:
      return "done";
    case SetValueOutcome::kStale:
      return "stale";
    case SetValueOutcome::kLimit:
      return "limit";
    case SetValueOutcome::kQuota:
      return "quota";
  }
  return "?";
}

const char* Name(CancelOutcome outcome) {
  switch (outcome) {
    case CancelOutcome::kCancelled:
      return "cancelled";
    case CancelOutcome::kTooLate:
      return "too-late";
    case CancelOutcome::kEnded:
      return "ended";
  }
  return "?";
}

const char* Name(SessionEndReason reason) {
  switch (reason) {
    case SessionEndReason::kClosed:
      return "closed";
    case SessionEndReason::kExpired:
      return "expired";
    case SessionEndReason::kDisconnected:
      return "disconnected";
    case SessionEndReason::kRefounded:
      return "refounded";
    case SessionEndReason::kGivenBack:
      return "given-back";
    case SessionEndReason::kCutOff:
      return "cut-off";
    case SessionEndReason::kRevoked:
      return "revoked";
  }
  return "?";
}

template <typename T>
std::string List(const std::vector<T>& numbers) {
  return StrCat("[",
                absl::StrJoin(numbers, ",",
                              [](std::string* out, T number) { StrAppend(out, number.value()); }),
                "]");
}

std::string Text(const Mutation& m) {
  std::string text = StrCat("s", m.session.value(), "/", m.epoch.value(), " #", m.sequence.value(),
                            " through ", m.acknowledged_through.value());
  if (!m.acknowledged_acquires.empty()) StrAppend(&text, " acks ", List(m.acknowledged_acquires));
  return text;
}

std::string Text(const AcquireResult& result) {
  const Grant& grant = result.grant;
  std::string text = Name(result.kind);
  if (result.limit != LimitKind::kNone) StrAppend(&text, " ", LimitName(result.limit));
  if (result.waiters_before != 0) StrAppend(&text, " behind ", result.waiters_before);
  if (!(grant == Grant{})) {
    StrAppend(&text, " token ", grant.token.value(), " mode ", Name(grant.mode), " floor ",
              grant.fence_floor.value(), " at ", grant.granted_at.value(), " until ",
              grant.hold_deadline.value(), " after ", ToString(grant.previous),
              grant.is_wanted ? " wanted" : "");
  }
  return text;
}

std::string Text(const OpenSession& c) {
  return StrCat("open nonce ", EscapeName(c.nonce), " ttl ", c.ttl_ms, " grace ", c.grace_ms,
                " owner ", EscapeName(c.owner_id),
                c.confirm_within_ms != 0 ? StrCat(" confirm within ", c.confirm_within_ms) : "",
                c.follows_unanswered ? " follows unanswered" : "");
}
std::string Text(const AttachSession& c) {
  return StrCat("attach s", c.session.value(), " nonce ", EscapeName(c.nonce),
                c.skips_confirmation ? " without confirming" : "");
}
std::string Text(const TakeOverSession& c) {
  return StrCat("take-over s", c.session.value(), " nonce ", EscapeName(c.nonce), " new ",
                EscapeName(c.new_nonce));
}
std::string Text(const AbandonSession& c) {
  return StrCat("abandon s", c.session.value(), " nonce ", EscapeName(c.nonce), " grace ",
                c.grace_ms, c.is_lost ? " lost" : "");
}
std::string Text(const KeepAlives& c) {
  std::string text = "keep-alive";
  for (const KeepAlives::One& one : c.sessions) {
    StrAppend(&text, " s", one.session.value(), "/", one.epoch.value());
    if (!one.acknowledged_acquires.empty()) {
      StrAppend(&text, " acks ", List(one.acknowledged_acquires));
    }
  }
  return text;
}
std::string Text(const CloseSession& c) {
  return StrCat("close s", c.session.value(), "/", c.epoch.value(),
                c.nonce.empty() ? "" : " nonce ", EscapeName(c.nonce), c.is_unused ? " unused" : "",
                c.is_cut_off ? " cut off" : "");
}
std::string Text(const MarkAbsent& c) {
  return StrCat("mark-absent s", c.session.value(), "/", c.epoch.value());
}
std::string Text(const EndSession& c) {
  return StrCat("end-session s", c.session.value(), c.is_now ? " now" : "");
}
std::string Text(const Unlock& c) {
  return StrCat("unlock ", EscapeName(c.name), " token ", c.token.value(), c.is_now ? " now" : "");
}
std::string Text(const Disconnect& c) {
  return StrCat("disconnect s", c.session.value(), "/", c.epoch.value());
}
std::string Mode(LockMode mode, uint64_t permits, uint64_t of) {
  std::string text = Name(mode);
  if (permits != 0 || of != 0) StrAppend(&text, " ", permits, " of ", of);
  return text;
}
std::string Text(const Acquire& c) {
  const HoldExtras& more = *c.spec.more;
  std::string text = StrCat("acquire ", Text(c.mutation), ": ", EscapeName(c.name), " ",
                            Mode(c.spec.mode, more.permits, more.of));
  for (const Claim& claim : more.also) {
    StrAppend(&text, ", ", EscapeName(claim.name), " ", Mode(claim.mode, claim.permits, claim.of));
  }
  StrAppend(&text, "; wait ", c.wait_ms, " max-hold ", c.spec.max_hold_ms);
  if (more.at_least_ms != 0) StrAppend(&text, " at-least ", more.at_least_ms);
  if (more.lock_delay_ms != 0) StrAppend(&text, " lock-delay ", more.lock_delay_ms);
  if (!more.value.empty()) StrAppend(&text, " value ", EscapeName(more.value));
  if (more.wants_notice) StrAppend(&text, " wants-notice");
  if (!more.converts.is_zero()) StrAppend(&text, " converts #", more.converts.value());
  return text;
}
std::string Text(const OpenAndAcquire& c) {
  return StrCat(Text(c.open), " at index ", c.open_index, " and ", Text(c.acquire));
}
std::string Text(const Release& c) {
  std::string text =
      StrCat("release ", Text(c.mutation), ": ", EscapeName(c.name), " token ", c.token.value());
  if (!c.acquire.is_zero()) StrAppend(&text, " acquire #", c.acquire.value());
  if (c.is_unused) StrAppend(&text, " unused");
  return text;
}
std::string Text(const SetValue& c) {
  return StrCat("set-value ", Text(c.mutation), ": #", c.acquire.value(), " ", EscapeName(c.value));
}
std::string Text(const Cancel& c) {
  return StrCat("cancel ", Text(c.mutation), ": #", c.acquire.value());
}
std::string Text(const Reconcile& c) {
  return StrCat("reconcile ", Text(c.mutation), ": (", c.after.value(), "..", c.watermark.value(),
                "] but ", List(c.live_acquires));
}
std::string Text(const Bootstrap& c) {
  std::string text = StrCat("bootstrap cluster ", c.cluster_id.value(), " level ", c.feature_level,
                            " ", Describe(c.settings));
  for (const Member& member : c.members) StrAppend(&text, ", ", Describe(member));
  return text;
}
std::string Text(const Refound& c) {
  return StrCat("refound, numbers from ", c.numbers_from, ": ", Text(c.bootstrap));
}
std::string Text(const RegisterMember& c) {
  return StrCat("register ", Describe(c.member));
}
std::string Text(const SetSettings& c) {
  return StrCat("settings ", Describe(c.settings));
}
std::string Text(const SetPolicy& c) {
  return StrCat("policy rules=", c.policy.rules.size(), " quotas=", c.policy.quotas.size(),
                " file=", c.file_hash);
}
std::string Text(const StagePolicy& c) {
  return StrCat("stage-policy upload=", c.upload_id, " chunk=", c.number,
                " rules=", c.chunk.rules.size(), " quotas=", c.chunk.quotas.size());
}
std::string Text(const CommitPolicy& c) {
  return StrCat("commit-policy upload=", c.upload_id, " chunks=", c.chunk_count,
                " file=", c.file_hash);
}
std::string Text(const SetFeatureLevel& c) {
  return StrCat("feature-level ", c.feature_level);
}
std::string Text(const RaiseTokenFloor& c) {
  return StrCat("raise-token-floor ", c.token);
}
std::string Text(const ChangeMembers& c) {
  std::string text = StrCat("change members: voters ", List(c.voters), " outgoing ",
                            List(c.outgoing), " learners ", List(c.learners));
  for (const Member& member : c.added) StrAppend(&text, ", add ", Describe(member));
  return text;
}

std::string Text(const Done&) {
  return "done";
}
std::string Text(const SessionResult& r) {
  std::string text = StrCat("session s", r.session.value(), "/", r.epoch.value());
  if (r.found) StrAppend(&text, " found");
  for (const auto& [acquire, outcome] : r.outcomes) {
    StrAppend(&text, ", #", acquire.value(), " ", Text(outcome));
  }
  return text;
}
std::string Text(const CloseResult& r) {
  if (r.outcome == CloseOutcome::kLost) return "lost";
  return r.outcome == CloseOutcome::kClosed ? "closed" : "already closed";
}
std::string Text(const KeepAliveResults& r) {
  std::string text = "kept alive:";
  for (const Refusal refusal : r.sessions) StrAppend(&text, " ", Name(refusal));
  return text;
}
std::string Text(const ReleaseResult& r) {
  return r.outcome == ReleaseOutcome::kReleased ? "released" : "stale";
}
std::string Text(const SetValueResult& r) {
  return StrCat("set-value ", Name(r.outcome));
}
std::string Text(const CancelResult& r) {
  return StrCat("cancel ", Name(r.outcome), ": ", Text(r.acquire));
}
std::string Text(const ReconcileResult& r) {
  return StrCat("reconciled: cancelled ", r.cancelled, " released ", r.released);
}
std::string Text(const UnlockResult& r) {
  return StrCat("unlock ", Name(r.kind), ", free at ", r.free_at.value());
}
std::string Text(const EndSessionResult& r) {
  return StrCat("end-session ", Name(r.kind), ", free at ", r.free_at.value());
}

std::string Text(const HoldView& h) {
  return StrCat(Name(h.state), " by s", h.session.value(), " ", EscapeName(h.owner_id), " token ",
                h.token.value(), " ", Name(h.mode), " ", h.permits, " of ", h.of, " since ",
                h.granted_wall.value(), " until ", h.expiration_wall.value(), " value ",
                EscapeName(h.value), h.is_revoked ? " revoked" : "",
                h.is_lock_delay ? " lock-delay" : "");
}

std::string Text(const AcquireDone& e) {
  return StrCat("s", e.session.value(), " #", e.acquire.value(), " ", Text(e.result));
}
std::string Text(const SessionEnded& e) {
  return StrCat("s", e.session.value(), " ", Name(e.reason));
}
std::string Text(const HoldExpired& e) {
  return StrCat("s", e.session.value(), " hold ", e.token.value(), " reached its maximum");
}
std::string Text(const HoldMarked& e) {
  return StrCat("s", e.session.value(), " #", e.acquire.value(),
                e.is_revoked ? " is revoked" : " is wanted");
}

}  // namespace

std::string Describe(const Command& command) {
  return std::visit([](const auto& c) { return Text(c); }, command);
}

std::string Describe(const CommandResult& result) {
  std::string text = Name(result.refusal);
  if (*result.limit != '\0') StrAppend(&text, " (", result.limit, ")");
  return StrCat(text, " ", std::visit([](const auto& value) { return Text(value); }, result.value));
}

std::string Describe(const Event& event) {
  return std::visit([](const auto& e) { return Text(e); }, event);
}

std::string Describe(const LockView& lock) {
  std::string text = StrCat(EscapeName(lock.name), lock.held ? " taken" : " free",
                            lock.is_delayed ? " and delayed" : "", ", holds ", lock.holds,
                            " waiters ", lock.waiters, " after ", ToString(lock.previous), ": ",
                            Text(static_cast<const HoldView&>(lock)));
  if (!lock.restore_delay_until.is_zero()) {
    StrAppend(&text, "; restore until ", lock.restore_delay_until.value());
  }
  for (const HoldView& other : lock.others) StrAppend(&text, "; ", Text(other));
  return text;
}

std::string Describe(const WaiterView& w) {
  return StrCat("s", w.session.value(), " ", EscapeName(w.owner_id), " #", w.acquire.value(), " ",
                Mode(w.mode, w.permits, w.of), " for ", w.waiting_ms,
                w.is_convert ? " converts" : "", w.is_absent ? " absent" : "");
}

std::string Describe(const SessionView& s) {
  return StrCat("s", s.session.value(), "/", s.epoch.value(), " ", EscapeName(s.owner_id), " ttl ",
                s.ttl_ms, " grace ", s.grace_ms, " remaining ", s.remaining_ms, " holds ", s.holds,
                " waiters ", s.waiters);
}

std::string Describe(const Settings& s) {
  return StrCat("ttl ", s.session_ttl_ms_min, "..", s.session_ttl_ms_max, " grace ", s.grace_ms_min,
                " sessions ", s.sessions_max, " locks ", s.locks_max, " waiters ", s.waiters_max,
                " locks/s ", s.locks_per_session_max, " waiters/s ", s.waiters_per_session_max,
                " cleanup ", s.cleanup_holds_max, s.modern_principals != 0 ? " modern" : "");
}

std::string Describe(const Member& m) {
  return StrCat("member ", m.node_id.value(), " ", m.peer_address, " ", m.client_address, " ",
                m.incarnation.value(), " ", RoleName(m.role));
}

}  // namespace lockd::state
