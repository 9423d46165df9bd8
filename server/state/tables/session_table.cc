#include "server/state/tables/session_table.h"

#include <iterator>
#include <variant>

#include "protocol/base/check.h"
#include "server/state/fields.h"
#include "server/state/snapshot/snapshot_writer.h"

namespace lockd::state {
namespace {

Nonce ToNonce(absl::string_view bytes) {
  Nonce nonce{};
  LOCKD_CHECK(bytes.size() == nonce.size(), "a nonce of ", bytes.size(), " bytes");
  std::copy(bytes.begin(), bytes.end(), nonce.begin());
  return nonce;
}

// A busy session keeps its memory from one request to the next, but a burst must not pin it.
void Trim(Session& session) {
  session.acquires.Trim();
  session.replies.Trim();
  session.outcomes.Trim();
}

// ---- Canonical bytes

Digest SessionDigest(const Session& s) {
  Hasher hasher(DigestTag::kSession);
  hasher.Word(s.id)
      .Word(s.ttl_ms)
      .Word(s.grace_ms)
      .Bytes(absl::string_view(s.nonce.data(), s.nonce.size()))
      .Bytes(s.owner_id);
  PrincipalTail(hasher, s.principal);
  return hasher.Finish();
}

Digest LeaseDigest(const Session& s) {
  Hasher hasher(DigestTag::kLease);
  hasher.Word(s.id)
      .Word(s.epoch)
      .Word(s.deadline)
      .Word(s.grace_deadline)
      .Word(s.ended || s.end_reason != SessionEndReason::kClosed
                ? static_cast<uint64_t>(s.end_reason) | uint64_t{s.settled} << 8 |
                      uint64_t{!s.ended} << 16
                : 0)
      .Word(s.kept_until);
  if (s.confirm_within_ms != 0) hasher.Word(s.confirm_within_ms);
  if (s.is_absent || !s.sweep_from.is_zero()) hasher.Word(uint64_t{s.is_absent}).Word(s.sweep_from);
  return hasher.Finish();
}

Digest AcknowledgedThroughDigest(const Session& s) {
  return Hasher(DigestTag::kAcknowledgedThrough).Word(s.id).Word(s.acknowledged_through).Finish();
}

Digest RevokedDigest(const Session& s, Sequence acquire) {
  return Hasher(DigestTag::kRevokedAcquire).Word(s.id).Word(acquire).Finish();
}

void HashInto(Hasher& hasher, const AcquireResult& r) {
  hasher
      .Word(static_cast<uint64_t>(r.kind) | static_cast<uint64_t>(r.limit) << 8 |
            uint64_t{EncodeLockMode(r.grant.mode)} << 16 |
            static_cast<uint64_t>(r.grant.previous) << 24 | uint64_t{r.grant.is_wanted} << 32)
      .Word(r.grant.token)
      .Word(r.grant.fence_floor)
      .Word(r.grant.granted_at)
      .Word(r.grant.hold_deadline)
      .Word(r.waiters_before);
}
void HashInto(Hasher& hasher, const ReleaseResult& r) {
  hasher.Word(static_cast<uint64_t>(r.outcome));
}
void HashInto(Hasher& hasher, const CancelResult& r) {
  hasher.Word(static_cast<uint64_t>(r.outcome));
  HashInto(hasher, r.acquire);
}
void HashInto(Hasher& hasher, const SetValueResult& r) {
  hasher.Word(static_cast<uint64_t>(r.outcome));
}
void HashInto(Hasher& hasher, const ReconcileResult& r) {
  hasher.Word(r.cancelled).Word(r.released);
}

Digest ReplyDigest(const Session& s, Sequence sequence, const ReplyValue& reply) {
  Hasher hasher(DigestTag::kReply);
  hasher.Word(s.id).Word(sequence).Word(uint64_t{reply.index()});
  std::visit([&hasher](const auto& r) { HashInto(hasher, r); }, reply);
  return hasher.Finish();
}

Digest OutcomeDigest(const Session& s, Sequence acquire, const AcquireResult& outcome) {
  Hasher hasher(DigestTag::kOutcome);
  hasher.Word(s.id).Word(acquire);
  HashInto(hasher, outcome);
  return hasher.Finish();
}

}  // namespace

SessionSlot SessionTable::Find(SessionId id) const {
  if (found_ != kNoRecord && sessions_[found_].id == id) return found_;
  const SessionSlot* slot = by_id_.Find(id);
  found_ = slot == nullptr ? kNoRecord : *slot;
  return found_;
}

SessionSlot SessionTable::FindByNonce(absl::string_view nonce) const {
  const SessionSlot* slot = by_nonce_.Find(ToNonce(nonce));
  return slot == nullptr ? kNoRecord : *slot;
}

SessionSlot SessionTable::Open(SessionId id, const OpenSession& command, ClusterTime deadline) {
  Session s;
  s.id = id;
  s.nonce = ToNonce(command.nonce);
  s.owner_id = command.owner_id;
  s.principal = command.principal;
  s.ttl_ms = command.ttl_ms;
  s.grace_ms = command.grace_ms;
  s.confirm_within_ms = command.confirm_within_ms;
  s.epoch = ConnectionEpoch(1);
  s.deadline = deadline;
  return Insert(std::move(s));
}

SessionSlot SessionTable::Insert(Session session) {
  const SessionSlot slot = sessions_.Allocate();
  Session& s = sessions_[slot];
  s = std::move(session);
  by_id_.Insert(s.id, slot);
  s.account = &accounts_[*s.principal];
  ++s.account->usage.records;
  if (!s.ended) ++s.account->usage.sessions;
  if (s.settled) ListSettled(slot, true);
  if (!s.sweep_from.is_zero()) unswept_.insert(s.id);
  if (s.ended) {
    ++kept_count_;
  } else if (const SessionSlot* other = by_nonce_.Find(s.nonce);
             other == nullptr || sessions_[*other].effective_deadline() < s.effective_deadline()) {
    // Dead sessions that nobody cleaned up yet may have this nonce too; it is that of the live one.
    by_nonce_.Insert(s.nonce, slot);
  }
  digest_->Add(SessionDigest(s));
  digest_->Add(LeaseDigest(s));
  if (!young_.Has(slot)) digest_->Add(AcknowledgedThroughDigest(s));
  return slot;
}

template <typename Change>
void SessionTable::ChangeLease(SessionSlot slot, Change change) {
  BeforeSessionChanges(slot);
  Session& s = sessions_[slot];
  digest_->Subtract(LeaseDigest(s));
  change(s);
  digest_->Add(LeaseDigest(s));
}

void SessionTable::Renew(SessionSlot slot, ClusterTime deadline) {
  ChangeLease(slot, [deadline](Session& s) { s.deadline = deadline; });
  Trim(sessions_[slot]);
}

void SessionTable::Attach(SessionSlot slot, ClusterTime deadline) {
  ChangeLease(slot, [deadline](Session& s) {
    s.deadline = deadline;
    s.grace_deadline = kNeverCluster;
    ++s.epoch;
  });
}

void SessionTable::Confirm(SessionSlot slot) {
  if (sessions_[slot].confirm_within_ms == 0) return;
  ChangeLease(slot, [](Session& s) { s.confirm_within_ms = 0; });
}

void SessionTable::ArmGrace(SessionSlot slot, ClusterTime grace_deadline) {
  ChangeLease(slot, [grace_deadline](Session& s) { s.grace_deadline = grace_deadline; });
}

void SessionTable::SetAbsence(SessionSlot slot, bool is_absent, Sequence sweep_from) {
  ChangeLease(slot, [&](Session& s) {
    s.is_absent = is_absent;
    s.sweep_from = sweep_from;
  });
  if (sweep_from.is_zero()) {
    unswept_.erase(sessions_[slot].id);
  } else {
    unswept_.insert(sessions_[slot].id);
  }
}

void SessionTable::ChangeNonce(SessionSlot slot, absl::string_view nonce) {
  BeforeSessionChanges(slot);
  Session& s = sessions_[slot];
  digest_->Subtract(SessionDigest(s));
  EraseNonce(slot);
  s.nonce = ToNonce(nonce);
  by_nonce_.Insert(s.nonce, slot);
  digest_->Add(SessionDigest(s));
}

void SessionTable::EraseNonce(SessionSlot slot) {
  const SessionSlot* const named = by_nonce_.Find(sessions_[slot].nonce);
  if (named != nullptr && *named == slot) by_nonce_.Erase(sessions_[slot].nonce);
}

void SessionTable::Revoke(SessionSlot slot) {
  ChangeLease(slot, [](Session& s) { s.end_reason = SessionEndReason::kRevoked; });
}

void SessionTable::End(SessionSlot slot, SessionEndReason reason, ClusterTime deadline,
                       ClusterTime kept_until) {
  if (!sessions_[slot].sweep_from.is_zero()) SetAbsence(slot, sessions_[slot].is_absent, {});
  LOCKD_CHECK(!sessions_[slot].ended, "session ", sessions_[slot].id, " ends twice");
  ChangeLease(slot, [&](Session& s) {
    s.ended = true;
    s.end_reason = reason;
    s.deadline = deadline;
    s.grace_deadline = kNeverCluster;
    s.kept_until = kept_until;
  });
  ++kept_count_;
  --sessions_[slot].account->usage.sessions;
  EraseNonce(slot);
}

void SessionTable::PutOffEnd(SessionSlot slot, ClusterTime deadline) {
  ChangeLease(slot, [deadline](Session& s) {
    s.end_reason = SessionEndReason::kRefounded;
    s.deadline = deadline;
  });
}

void SessionTable::Settle(SessionSlot slot) {
  const Session& s = sessions_[slot];
  LOCKD_CHECK(s.ended && s.acquires.empty(), "session ", s.id, " is settled too early");
  ChangeLease(slot, [](Session& session) { session.settled = true; });
  ListSettled(slot, true);
  Trim(sessions_[slot]);
}

void SessionTable::ListSettled(SessionSlot slot, bool is_listed) {
  const Session& s = sessions_[slot];
  auto& [principal, account] = *accounts_.find(*s.principal);
  by_settled_count_.erase({account.settled.size(), principal});
  if (is_listed) {
    account.settled.emplace(std::pair(s.kept_until, s.id), slot);
  } else {
    account.settled.erase({s.kept_until, s.id});
  }
  if (!account.settled.empty()) by_settled_count_.emplace(account.settled.size(), principal);
}

SessionSlot SessionTable::SettledToEvict() const {
  if (by_settled_count_.empty()) return kNoRecord;
  return accounts_.at(std::string(by_settled_count_.rbegin()->second)).settled.begin()->second;
}

void SessionTable::CountDelayed(const std::string& principal, int64_t more) {
  const std::string key = principal == kAnonymous ? "" : principal;
  accounts_[key].usage.delayed_names += static_cast<uint64_t>(more);
  EraseIfUnused(key);
}

void SessionTable::EraseIfUnused(const std::string& principal) {
  const auto account = accounts_.find(principal);
  const Usage& usage = account->second.usage;
  if (usage.records == 0 && usage.delayed_names == 0) accounts_.erase(account);
}

void SessionTable::DropOutcomes(SessionSlot slot) {
  Session& s = sessions_[slot];
  for (const auto& [acquire, outcome] : s.outcomes) {
    BeforeOutcomeGoes(slot, acquire, outcome);
    digest_->Subtract(OutcomeDigest(s, acquire, outcome.result));
  }
  outcome_count_ -= s.outcomes.size();
  s.account->usage.outcomes -= s.outcomes.size();
  s.outcomes = {};
}

void SessionTable::Forget(SessionSlot slot) {
  Session& s = sessions_[slot];
  LOCKD_CHECK(s.ended && s.acquires.empty(), "session ", s.id, " is forgotten too early");
  BeforeSessionChanges(slot);
  DropReplies(slot, Sequence(~uint64_t{0}));
  DropOutcomes(slot);
  if (s.settled) ListSettled(slot, false);
  for (const Sequence acquire : s.revoked()) digest_->Subtract(RevokedDigest(s, acquire));
  digest_->Subtract(SessionDigest(s));
  digest_->Subtract(LeaseDigest(s));
  if (!young_.Has(slot)) digest_->Subtract(AcknowledgedThroughDigest(s));
  by_id_.Erase(s.id);
  found_ = kNoRecord;
  if (--s.account->usage.records == 0) EraseIfUnused(*s.principal);
  --kept_count_;
  sessions_.Free(slot);
}

void SessionTable::AcknowledgeThrough(SessionSlot slot, Sequence through) {
  Session& s = sessions_[slot];
  if (through <= s.acknowledged_through) return;
  BeforeSessionChanges(slot);
  MakeYoung(slot);
  s.acknowledged_through = through;
  DropReplies(slot, through);
}

void SessionTable::DropReplies(SessionSlot slot, Sequence through) {
  Session& s = sessions_[slot];
  s.replies.DropThrough(through, [&](const Reply& r) {
    BeforeReplyGoes(slot, r);
    if (r.sequence > s.summed_through) {
      --young_replies_;
    } else {
      digest_->Subtract(ReplyDigest(s, r.sequence, r.value));
    }
  });
}

void SessionTable::AcknowledgeOutcomes(SessionSlot slot, const std::vector<Sequence>& acquires) {
  Session& s = sessions_[slot];
  for (const Sequence acquire : acquires) {
    const auto found = s.outcomes.find(acquire);
    if (found == s.outcomes.end()) continue;
    BeforeOutcomeGoes(slot, acquire, found->second);
    digest_->Subtract(OutcomeDigest(s, acquire, found->second.result));
    s.outcomes.erase(found);
    --outcome_count_;
    --s.account->usage.outcomes;
  }
}

void SessionTable::AddReply(SessionSlot slot, Sequence sequence, const ReplyValue& reply) {
  Session& s = sessions_[slot];
  LOCKD_CHECK(sequence > s.acknowledged_through, "a reply at or below X");
  MakeYoung(slot);
  s.replies.Insert(sequence, reply, era_);
  if (sequence <= s.summed_through) {
    digest_->Add(ReplyDigest(s, sequence, reply));
  } else if (++young_replies_ >= kYoungRecordsMax) {
    SumYoung();
  }
}

void SessionTable::AddOutcome(SessionSlot slot, Sequence acquire, const AcquireResult& outcome) {
  Session& s = sessions_[slot];
  const Reply* reply = s.replies.AtOrAfter(acquire);
  if (reply != nullptr && reply->sequence == acquire) {
    BeforeReplyGoes(slot, *reply);
    if (acquire <= s.summed_through) {
      digest_->Subtract(ReplyDigest(s, acquire, reply->value));
      digest_->Add(ReplyDigest(s, acquire, outcome));
    }
    s.replies.Replace(acquire, outcome, era_);
  }
  InsertOutcome(slot, acquire, outcome);
}

void SessionTable::InsertOutcome(SessionSlot slot, Sequence acquire, const AcquireResult& outcome) {
  Session& s = sessions_[slot];
  const bool inserted = s.outcomes.emplace(acquire, KeptOutcome{outcome, era_});
  LOCKD_CHECK(inserted, "acquire ", acquire, " of session ", s.id, " has two outcomes");
  digest_->Add(OutcomeDigest(s, acquire, outcome));
  ++outcome_count_;
  ++s.account->usage.outcomes;
}

void SessionTable::AddAcquire(SessionSlot slot, Sequence acquire, AcquireRef ref) {
  Session& s = sessions_[slot];
  const bool inserted = s.acquires.emplace(acquire, ref);
  LOCKD_CHECK(inserted, "acquire ", acquire, " of session ", s.id, " lives twice");
  if (ref.is_waiting()) ++s.waits;
}

HoldSlot SessionTable::FindHold(SessionSlot slot, Sequence acquire) const {
  const Session& s = sessions_[slot];
  const auto found = s.acquires.find(acquire);
  const bool holds = found != s.acquires.end() && !found->second.is_waiting();
  return holds ? found->second.hold() : kNoRecord;
}

void SessionTable::RemoveAcquire(SessionSlot slot, Sequence acquire) {
  Session& s = sessions_[slot];
  const auto found = s.acquires.find(acquire);
  LOCKD_CHECK(found != s.acquires.end(), "acquire ", acquire, " is not one of session ", s.id);
  if (found->second.is_waiting()) --s.waits;
  s.acquires.erase(found);
}

// ---- Marks

HoldMarks& SessionTable::MarksOf(SessionSlot slot) {
  std::unique_ptr<HoldMarks>& marks = sessions_[slot].marks;
  if (marks == nullptr) marks = std::make_unique<HoldMarks>();
  return *marks;
}

void SessionTable::DropEmptyMarks(SessionSlot slot) {
  std::unique_ptr<HoldMarks>& marks = sessions_[slot].marks;
  if (marks->revoked.empty() && marks->wanted.empty()) marks.reset();
}

void SessionTable::AddRevoked(SessionSlot slot, Sequence acquire) {
  BeforeSessionChanges(slot);
  std::vector<Sequence>& revoked = MarksOf(slot).revoked;
  const auto place = std::lower_bound(revoked.begin(), revoked.end(), acquire);
  LOCKD_CHECK(place == revoked.end() || *place != acquire, "acquire ", acquire,
              " is revoked twice");
  revoked.insert(place, acquire);
  digest_->Add(RevokedDigest(sessions_[slot], acquire));
}

void SessionTable::RemoveRevoked(SessionSlot slot, Sequence acquire) {
  if (sessions_[slot].marks == nullptr) return;
  std::vector<Sequence>& revoked = sessions_[slot].marks->revoked;
  const auto place = std::lower_bound(revoked.begin(), revoked.end(), acquire);
  if (place == revoked.end() || *place != acquire) return;
  BeforeSessionChanges(slot);
  revoked.erase(place);
  digest_->Subtract(RevokedDigest(sessions_[slot], acquire));
  DropEmptyMarks(slot);
}

void SessionTable::AddWanted(SessionSlot slot, Sequence acquire) {
  MarksOf(slot).wanted.insert(acquire);
}

void SessionTable::RemoveWanted(SessionSlot slot, Sequence acquire) {
  if (sessions_[slot].marks == nullptr) return;
  sessions_[slot].marks->wanted.erase(acquire);
  DropEmptyMarks(slot);
}

// ---- Digest

void SessionTable::AddToYoung(SessionSlot slot) {
  if (young_.is_full()) SumYoung();
  digest_->Subtract(AcknowledgedThroughDigest(sessions_[slot]));
  young_.Add(slot);
}

void SessionTable::AddYoungTo(DigestSum* digest) const {
  for (const SessionSlot slot : young_.slots()) {
    if (!sessions_.IsLive(slot)) continue;
    const Session& s = sessions_[slot];
    digest->Add(AcknowledgedThroughDigest(s));
    for (auto r = s.replies.end(); r != s.replies.begin() && (--r)->sequence > s.summed_through;) {
      digest->Add(ReplyDigest(s, r->sequence, r->value));
    }
  }
}

void SessionTable::SumYoung() {
  AddYoungTo(digest_);
  for (const SessionSlot slot : young_.slots()) {
    if (!sessions_.IsLive(slot)) continue;
    Session& s = sessions_[slot];
    if (!s.replies.empty()) s.summed_through = std::prev(s.replies.end())->sequence;
  }
  young_.Clear();
  young_replies_ = 0;
}

void SessionTable::AddTo(DigestSum* digest) const {
  for (const SessionSlot slot : sessions_.live_slots()) {
    const Session& s = sessions_[slot];
    digest->Add(SessionDigest(s));
    digest->Add(LeaseDigest(s));
    digest->Add(AcknowledgedThroughDigest(s));
    for (const Reply& reply : s.replies) {
      digest->Add(ReplyDigest(s, reply.sequence, reply.value));
    }
    for (const auto& [acquire, outcome] : s.outcomes) {
      digest->Add(OutcomeDigest(s, acquire, outcome.result));
    }
    for (const Sequence acquire : s.revoked()) digest->Add(RevokedDigest(s, acquire));
  }
}

// ---- Snapshots

void SessionTable::BeforeSessionChanges(SessionSlot slot) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeSessionChanges(slot);
}

void SessionTable::BeforeReplyGoes(SessionSlot slot, const Reply& reply) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeReplyGoes(slot, reply);
}

void SessionTable::BeforeOutcomeGoes(SessionSlot slot, Sequence acquire,
                                     const KeptOutcome& outcome) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeOutcomeGoes(slot, acquire, outcome);
}

}  // namespace lockd::state
