#include "server/state/snapshot/snapshot_loader.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "server/state/command.h"
#include "server/state/containers/chain.h"
#include "server/state/snapshot/policy_records.h"
#include "server/state/snapshot/snapshot_checks.h"

namespace lockd::state {
namespace {

// Of one of the alternatives; nothing, if it is not all there.
template <typename Result>
std::optional<ReplyValue> ReadReply(FieldReader& io, uint16_t version) {
  Result result;
  ReplyValueFields(io, result, version);
  if (!io.AtEnd() || !IsKnown(result)) return std::nullopt;
  return ReplyValue(std::in_place_type<Result>, result);
}

std::optional<ReplyValue> ReadReply(ReplyKind kind, FieldReader& io, uint16_t version) {
  switch (kind) {
    case ReplyKind::kAcquire:
      return ReadReply<AcquireResult>(io, version);
    case ReplyKind::kRelease:
      return ReadReply<ReleaseResult>(io, version);
    case ReplyKind::kCancel:
      return ReadReply<CancelResult>(io, version);
    case ReplyKind::kReconcile:
      return ReadReply<ReconcileResult>(io, version);
    case ReplyKind::kSetValue:
      return ReadReply<SetValueResult>(io, version);
  }
  return std::nullopt;
}

}  // namespace

SnapshotLoader::SnapshotLoader(const HashKey& hash_key)
    : database_(std::make_unique<LockDatabase>(hash_key)), tables_(database_->tables_) {}

// ---- Bytes into records

absl::Status SnapshotLoader::Add(absl::string_view bytes) {
  while (status_.ok() && !bytes.empty()) {
    if (partial_.empty() && bytes.size() >= part_bytes_) {
      const absl::string_view part = bytes.substr(0, part_bytes_);
      bytes.remove_prefix(part.size());
      status_ = OnPart(part);
      continue;
    }
    const size_t taken = std::min(bytes.size(), part_bytes_ - partial_.size());
    partial_.append(bytes.data(), taken);
    bytes.remove_prefix(taken);
    if (partial_.size() < part_bytes_) break;
    const std::string part = std::exchange(partial_, std::string());
    status_ = OnPart(part);
  }
  return status_;
}

absl::Status SnapshotLoader::OnPart(absl::string_view part) {
  absl::Status status;
  switch (part_) {
    case Part::kHead:
      status = OnHead(part);
      break;
    case Part::kRecordHead:
      status = OnRecordHead(part);
      break;
    case Part::kPayload:
      status = OnRecord(part);
      break;
  }
  offset_ += part.size();
  return status;
}

absl::Status SnapshotLoader::OnHead(absl::string_view head) {
  if (head.substr(0, kSnapshotMagic.size()) != kSnapshotMagic) {
    return absl::DataLossError("this is not a snapshot of lockd: the magic bytes are wrong");
  }
  version_ = LoadLittle<uint16_t>(head.data() + kSnapshotMagic.size());
  if (version_ == 0 || version_ > kSnapshotVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "a snapshot has version ", version_, ", this build knows up to ", kSnapshotVersion,
        ": run a version of lockd at least as new as the newest that this cluster has run"));
  }
  ExpectPart(Part::kRecordHead, kRecordHeadBytes);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnRecordHead(absl::string_view head) {
  ByteReader reader(head);
  kind_ = static_cast<RecordKind>(reader.U8());
  const size_t length = reader.U16();
  if (!MayFollow(kind_)) {
    return Damaged(absl::StrCat("it may not follow kind ", static_cast<int>(last_kind_)));
  }
  if (length == 0 || length > kRecordPayloadBytesMax) {
    return Damaged(absl::StrCat("it has ", length, " bytes"));
  }
  ExpectPart(Part::kPayload, length);
  return absl::OkStatus();
}

bool SnapshotLoader::MayFollow(RecordKind kind) const {
  if (last_kind_ == RecordKind::kFreeLock) return kind == RecordKind::kWaiter;
  const bool has_begun = last_kind_ != RecordKind{};
  const bool is_before_locks =
      last_kind_ <= RecordKind::kOutcome || last_kind_ == RecordKind::kHoldEnd;
  switch (kind) {
    case RecordKind::kCluster:
      return !has_begun;
    case RecordKind::kPolicy:
    case RecordKind::kPolicyChunk:
    case RecordKind::kPolicyCommit:
      return version_ >= 3 && last_kind_ == RecordKind::kCluster;
    case RecordKind::kMember:
      return last_kind_ == RecordKind::kCluster || last_kind_ == RecordKind::kMember;
    case RecordKind::kSession:
      return has_begun && last_kind_ <= RecordKind::kOutcome;
    case RecordKind::kReply:
      return last_kind_ == RecordKind::kSession || last_kind_ == RecordKind::kReply;
    case RecordKind::kOutcome:
      return IsBetween(last_kind_, RecordKind::kSession, RecordKind::kOutcome);
    case RecordKind::kWaiter:
      return IsBetween(last_kind_, RecordKind::kLock, RecordKind::kWaiter);
    case RecordKind::kHoldEnd:
      return has_begun && version_ >= 3 && is_before_locks;
    case RecordKind::kFreeLock:
      return version_ >= 4 && MayFollow(RecordKind::kLock);
    case RecordKind::kLock:
    case RecordKind::kEnd:
      return has_begun && (is_before_locks || last_kind_ <= RecordKind::kWaiter);
  }
  return false;
}

absl::Status SnapshotLoader::OnRecord(absl::string_view payload) {
  FieldReader io(payload);
  absl::Status status;
  switch (kind_) {
    case RecordKind::kCluster:
      status = OnCluster(io);
      break;
    case RecordKind::kPolicy:
    case RecordKind::kPolicyChunk:
    case RecordKind::kPolicyCommit:
      status = OnPolicy(io);
      break;
    case RecordKind::kMember:
      status = OnMember(io);
      break;
    case RecordKind::kSession:
      status = OnSession(io);
      break;
    case RecordKind::kReply:
      status = OnReply(io);
      break;
    case RecordKind::kOutcome:
      status = OnOutcome(io);
      break;
    case RecordKind::kHoldEnd:
      status = OnHoldEnd(io);
      break;
    case RecordKind::kLock:
      status = OnLock(io);
      break;
    case RecordKind::kFreeLock:
      status = OnFreeLock(io);
      break;
    case RecordKind::kWaiter:
      status = OnWaiter(io);
      break;
    case RecordKind::kEnd:
      status = OnEnd(io);
      break;
  }
  // A policy counts as the cluster's record.
  if (!IsBetween(kind_, RecordKind::kPolicy, RecordKind::kPolicyCommit)) last_kind_ = kind_;
  ExpectPart(Part::kRecordHead, kRecordHeadBytes);
  return status;
}

absl::Status SnapshotLoader::Damaged(absl::string_view why) const {
  return absl::DataLossError(
      absl::StrCat("a snapshot is damaged: its record at byte ",
                   offset_ - (part_ == Part::kPayload ? kRecordHeadBytes : 0), ", of kind ",
                   static_cast<int>(kind_), ": ", why));
}

// ---- The cluster's own record

absl::Status SnapshotLoader::OnCluster(FieldReader& io) {
  ClusterRecord cluster;
  ClusterFields(io, cluster, version_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  if (cluster.feature_level > kFeatureLevelMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        "a snapshot is of feature level ", cluster.feature_level,
        ", this build knows levels up to ", kFeatureLevelMax, ": run a newer version of lockd"));
  }
  const absl::Status settings =
      ValidateCommand(SetSettings{cluster.settings}, cluster.settings, cluster.feature_level);
  if (!settings.ok()) return Damaged(settings.message());
  const RestoreDelay& delay = cluster.restore_delay;
  if (cluster.feature_level == 0 || cluster.last_number > kNumberMax ||
      cluster.unanswered_opens > kNumberMax || cluster.last_node_id.value() > kNumberMax ||
      !IsTime(cluster.time, kTimeMax) || !IsDuration(delay.longest_ttl_ms) ||
      !IsTime(delay.until, cluster.time + ServerDurationMs(delay.longest_ttl_ms)) ||
      delay.token > cluster.last_number) {
    return Damaged("a number is out of range");
  }
  tables_.time = cluster.time;
  tables_.wall_time = cluster.wall_time;
  tables_.last_number = cluster.last_number;
  tables_.unanswered_opens = cluster.unanswered_opens;
  tables_.restore_delay = delay;
  if (cluster.feature_level >= 7) tables_.locks.EnforceSizes();
  tables_.cluster.Restore(cluster.cluster_id, cluster.feature_level, cluster.settings,
                          cluster.last_node_id);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnPolicy(FieldReader& io) {
  const absl::Status status = LoadPolicyRecord(kind_, io, &tables_.cluster);
  return status.ok() ? status : Damaged(status.message());
}

absl::Status SnapshotLoader::OnMember(FieldReader& io) {
  Member member;
  MemberRecordFields(io, member, version_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  const absl::Status valid = ValidateCommand(RegisterMember{member}, tables_.cluster.settings(),
                                             tables_.cluster.feature_level());
  if (!valid.ok()) return Damaged(valid.message());
  if (!IsBetween(member.role, MemberRole::kVoter, MemberRole::kOutgoing)) {
    return Damaged(absl::StrCat("node ", member.node_id, " has an unknown role"));
  }
  const std::vector<Member>& members = tables_.cluster.members();
  if (!members.empty() && members.back().node_id >= member.node_id) {
    return Damaged("members do not ascend by node id");
  }
  if (members.size() == kMembersMax) return Damaged("there are too many members");
  if (version_ > 1 && member.node_id > tables_.cluster.last_node_id()) {
    return Damaged(absl::StrCat("node id ", member.node_id, " was never assigned"));
  }
  tables_.cluster.RestoreMember(std::move(member));
  return absl::OkStatus();
}

absl::Status SnapshotLoader::CheckMembers() const {
  const std::vector<Member>& members = tables_.cluster.members();
  if (!members.empty() && !HaveVoters(members)) return Damaged("no member is a voter");
  // Each state has one content.
  const uint16_t version =
      SnapshotVersionOf(tables_.cluster.feature_level(), members, tables_.cluster.last_node_id());
  if (version == version_) return absl::OkStatus();
  return Damaged(absl::StrCat("its content requires format version ", version, ", not ", version_));
}

// ---- Sessions

absl::Status SnapshotLoader::OnSession(FieldReader& io) {
  Session session;
  std::vector<Sequence> revoked;
  SessionFields(io, session, revoked, version_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  const ClusterTime now = tables_.time;
  if (!IsNumber(session.id.value(), tables_.last_number) ||
      tables_.sessions.Find(session.id) != kNoRecord) {
    return Damaged(absl::StrCat("session ", session.id, " is there twice or was never opened"));
  }
  if (!IsDuration(session.ttl_ms) || !IsDuration(session.grace_ms) ||
      session.confirm_within_ms < 0 || session.confirm_within_ms > session.ttl_ms) {
    return Damaged("a duration is out of range");
  }
  const bool is_refounded = session.ended && session.end_reason == SessionEndReason::kRefounded;
  // Its end is put off by the TTL of another one.
  const int64_t lease_ms = ServerDurationMs(is_refounded ? kDurationMsMax : session.renewal_ms());
  const bool is_in_range =
      session.owner_id.size() <= kOwnerIdBytesMax && session.epoch.value() >= 1 &&
      session.principal->size() <= kPrincipalBytesMax &&
      session.acknowledged_through.value() <= kNumberMax &&
      IsTime(session.deadline, now + lease_ms) &&
      (session.grace_deadline == kNeverCluster ||
       IsTime(session.grace_deadline, now + ServerDurationMs(session.grace_ms))) &&
      IsTime(session.kept_until, now + kEndedSessionKeptMs) &&
      IsBetween(session.end_reason, SessionEndReason::kClosed,
                version_ >= 7   ? SessionEndReason::kCutOff
                : version_ >= 6 ? SessionEndReason::kGivenBack
                : version_ >= 3 ? SessionEndReason::kRevoked
                                : SessionEndReason::kRefounded) &&
      revoked.size() <= kMarkedHoldsMax &&
      std::adjacent_find(revoked.begin(), revoked.end(), std::greater_equal<>()) == revoked.end();
  if (!is_in_range) return Damaged("a number is out of range");
  const bool is_whole =
      session.ended ? session.grace_deadline == kNeverCluster && session.sweep_from.is_zero()
                    : !session.settled && session.kept_until.is_zero() &&
                          (session.end_reason == SessionEndReason::kClosed ||
                           session.end_reason == SessionEndReason::kRevoked);
  if (!is_whole) return Damaged(absl::StrCat("session ", session.id, " is half ended"));
  slot_ = tables_.sessions.Restore(std::move(session));
  for (const Sequence acquire : revoked) tables_.sessions.AddRevoked(slot_, acquire);
  database_->session_lifecycle_.ArmDeadline(slot_);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnReply(FieldReader& io) {
  const Session& session = tables_.sessions[slot_];
  Sequence sequence;
  ReplyKind kind{};
  io.Number(sequence);
  io.Enum(kind);
  const std::optional<ReplyValue> value = ReadReply(kind, io, version_);
  if (!value.has_value()) return Damaged("it cannot be decoded");
  const Sequence last = session.replies.empty() ? session.acknowledged_through
                                                : (session.replies.end() - 1)->sequence;
  if (sequence <= last || sequence - session.acknowledged_through > kSequenceWindow) {
    return Damaged(absl::StrCat("reply ", sequence, " of session ", session.id,
                                " is out of order or outside the window"));
  }
  tables_.sessions.AddReply(slot_, sequence, *value);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnOutcome(FieldReader& io) {
  const Session& session = tables_.sessions[slot_];
  Sequence acquire;
  AcquireResult result;
  io.Number(acquire);
  AcquireResultFields(io, result, version_);
  if (!io.AtEnd() || !IsKnown(result)) return Damaged("it cannot be decoded");
  if (result.kind == AcquireOutcomeKind::kQueued) return Damaged("an outcome is not final");
  if (session.outcomes.lower_bound(acquire) != session.outcomes.end()) {
    return Damaged(
        absl::StrCat("outcome ", acquire, " of session ", session.id, " is out of order"));
  }
  tables_.sessions.RestoreOutcome(slot_, acquire, result);
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnHoldEnd(FieldReader& io) {
  HoldEnds::Record record;
  HoldEndFields(io, record, version_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  const absl::string_view name = record.name;
  const HoldEnd end = record.end;
  const ClusterTime at = record.at;
  HoldEnds& ends = tables_.hold_ends;
  const ClusterTime last = ends.last_at().value_or(ClusterTime(0));
  if (name.size() > kLockNameBytesMax || FindHoldEnd(end) == nullptr || end == HoldEnd::kReleased ||
      at < last || at > tables_.time) {
    return Damaged("a number is out of range");
  }
  if (name.empty()) {
    if (!ends.empty() || end != HoldEnd::kUnknown || record.is_sibling) {
      return Damaged("it is out of order");
    }
    ends.set_lost_at(at);
    return absl::OkStatus();
  }
  if (ends.FindRecord(name) != kNoRecord || ends.slab().live_count() == kHoldEndsMax) {
    return Damaged("a name has ended twice, or too many have");
  }
  ends.Remember(name, end, at, record.is_sibling);
  return absl::OkStatus();
}

// ---- Locks

SessionSlot SnapshotLoader::FindOwner(SessionId id, Sequence acquire) const {
  const SessionSlot slot = tables_.sessions.Find(id);
  if (slot == kNoRecord) return kNoRecord;
  const Session& session = tables_.sessions[slot];
  return session.settled || session.acquires.contains(acquire) ? kNoRecord : slot;
}

bool SnapshotLoader::MayHoldToo(LockSlot lock, const HoldRecord& hold) const {
  const LockTable& locks = tables_.locks;
  // Permits were there when they were given. Others may have asked for another number since.
  return lock == lock_ && locks[lock].first_hold != kNoRecord &&
         locks.IsOpenTo(lock, {.session = hold.session, .mode = hold.spec.mode}) &&
         locks.FindHold(lock, hold.token) == kNoRecord &&
         locks.hold(LastOfChain(locks.hold_slab(), locks[lock].first_hold)).first_token() <
             hold.first_token();
}

bool SnapshotLoader::FindOwnerOf(HoldRecord* hold) const {
  if (hold->state() == HoldState::kClosed) return true;
  if (!hold->is_part()) {
    hold->session_slot = FindOwner(hold->session, hold->acquire);
    return hold->session_slot != kNoRecord;
  }
  hold->session_slot = tables_.sessions.Find(hold->session);
  return hold->session_slot != kNoRecord && !tables_.sessions[hold->session_slot].settled;
}

absl::Status SnapshotLoader::CheckParts(HoldSlot first, const HoldRecord& whole) const {
  const LockTable& locks = tables_.locks;
  for (HoldSlot part = first; part != kNoRecord; part = locks.hold(part).next_part) {
    if (!AreOfOneHold(locks.hold(part), whole)) return Damaged("a part belongs to another hold");
  }
  return absl::OkStatus();
}

HoldSlot SnapshotLoader::AddPart(HoldRecord hold) {
  LockTable& locks = tables_.locks;
  const bool is_reserved = hold.state() == HoldState::kReserved;
  // The chain that it joins begins at the whole hold, or at the waiter, or here as long as that one
  // has not come.
  if (is_reserved) {
    const Session& session = tables_.sessions[hold.session_slot];
    const auto waits = session.acquires.find(hold.acquire);
    if (waits != session.acquires.end() && waits->second.is_waiting()) {
      const WaiterSlot waiter = waits->second.waiter();
      hold.next_part = locks.waiter(waiter).reserved;
      const HoldSlot id = database_->holds_.Add(lock_, hold);
      locks.set_reserved(waiter, id);
      return id;
    }
  } else {
    const auto closed = closed_.find(hold.token.value());
    const HoldSlot whole = hold.session_slot != kNoRecord
                               ? tables_.sessions.FindHold(hold.session_slot, hold.acquire)
                           : closed == closed_.end() ? kNoRecord
                                                     : closed->second;
    if (whole != kNoRecord && AreOfOneHold(locks.hold(whole), hold) &&
        locks.ConversionOf(whole) == kNoRecord) {
      hold.next_part = locks.hold(whole).next_part;
      const HoldSlot id = database_->holds_.Add(lock_, hold);
      locks.set_next_part(whole, id);
      if (locks.hold(whole).awaits_mark()) database_->notices_.TrackPart(id);
      if (hold.state() == HoldState::kClosed) database_->holds_.ShareDeadline(whole);
      return id;
    }
  }
  HoldSlot& first =
      is_reserved ? reserved_.try_emplace({hold.session, hold.acquire}, kNoRecord).first->second
                  : parts_.try_emplace(hold.token.value(), kNoRecord).first->second;
  hold.next_part = first;
  first = database_->holds_.Add(lock_, hold);
  return first;
}

// All of the last lock has come.
void SnapshotLoader::LeaveLock() {
  if (lock_ != kNoRecord) database_->granter_.AddToBacklog(lock_);
}

absl::Status SnapshotLoader::OnLock(FieldReader& io) {
  absl::string_view name;
  HoldRecord hold;
  LockFields(io, name, hold);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  if (name.empty() || name.size() > kLockNameBytesMax) return Damaged("a lock has a bad name");
  if (!IsNumber(hold.token.value(), tables_.last_number) || hold.first_token() > hold.token ||
      !IsTime(hold.granted_at, tables_.time) ||
      !IsHold(hold.spec, tables_.cluster.feature_level())) {
    return Damaged("a number is out of range");
  }
  const HashedName hashed = tables_.locks.Hash(name);
  const LockSlot known = tables_.locks.Find(hashed);
  if (known != kNoRecord && !MayHoldToo(known, hold)) return Damaged("a lock is there twice");
  if (!FindOwnerOf(&hold)) {
    return Damaged(absl::StrCat("session ", hold.session, " cannot hold it"));
  }
  if (known == kNoRecord) {
    LeaveLock();
    lock_ = tables_.locks.Create(hashed);
  }
  if (hold.is_part()) {
    (void)AddPart(std::move(hold));
    return absl::OkStatus();
  }
  if (const auto parts = parts_.find(hold.token.value()); parts != parts_.end()) {
    absl::Status status = CheckParts(parts->second, hold);
    if (!status.ok()) return status;
    hold.next_part = parts->second;
    parts_.erase(parts);
  }
  const HoldSlot id = database_->holds_.Add(lock_, hold);
  if (hold.state() == HoldState::kClosed) {
    closed_[hold.token.value()] = id;
    database_->holds_.ShareDeadline(id);
  }
  return absl::OkStatus();
}

absl::Status SnapshotLoader::OnFreeLock(FieldReader& io) {
  absl::string_view name;
  io.Bytes(name);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  if (name.empty() || name.size() > kLockNameBytesMax) return Damaged("a lock has a bad name");
  const HashedName hashed = tables_.locks.Hash(name);
  if (tables_.locks.Find(hashed) != kNoRecord) return Damaged("a lock is there twice");
  LeaveLock();
  lock_ = tables_.locks.Create(hashed);
  return absl::OkStatus();
}

bool SnapshotLoader::IsInOrder(const WaiterRecord& waiter) const {
  const LockTable& locks = tables_.locks;
  for (const WaiterSlot before :
       {LastOfChain(locks.waiter_slab(), locks[lock_].first_waiter), locks.ConversionAt(lock_)}) {
    if (before != kNoRecord && locks.waiter(before).position >= waiter.position) return false;
  }
  return IsNumber(waiter.position, tables_.last_number) && waiter.first_position < waiter.position;
}

bool SnapshotLoader::MayConvert(const WaiterRecord& waiter) const {
  const LockTable& locks = tables_.locks;
  const HoldSlot hold = tables_.sessions.FindHold(waiter.session_slot, waiter.spec.more->converts);
  return hold != kNoRecord && locks.hold(hold).lock == lock_ && locks.hold(hold).is_convertible() &&
         locks.ConversionAt(lock_) == kNoRecord && waiter.spec.mode != LockMode::kPermits &&
         waiter.names() == 1 && !waiter.is_absent;
}

absl::Status SnapshotLoader::OnWaiter(FieldReader& io) {
  WaiterRecord waiter;
  WaiterFields(io, waiter, version_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  const LockTable& locks = tables_.locks;
  if (!IsInOrder(waiter)) {
    return Damaged(absl::StrCat("position ", waiter.position, " is out of order"));
  }
  const bool is_in_range =
      (waiter.deadline == kNeverCluster ||
       IsTime(waiter.deadline, tables_.time + kDurationMsMax)) &&
      (waiter.queued_at == kNeverCluster || IsTime(waiter.queued_at, tables_.time)) &&
      IsRequest(waiter.spec, locks[lock_].name.view(), tables_.cluster.feature_level());
  if (!is_in_range) return Damaged("a number is out of range");
  waiter.session_slot = FindOwner(waiter.session, waiter.acquire);
  if (waiter.session_slot == kNoRecord ||
      tables_.sessions[waiter.session_slot].outcomes.contains(waiter.acquire) ||
      (waiter.is_conversion() && !MayConvert(waiter))) {
    return Damaged(absl::StrCat("session ", waiter.session, " cannot wait for it"));
  }
  if (const auto reserved = reserved_.find({waiter.session, waiter.acquire});
      reserved != reserved_.end()) {
    waiter.reserved = reserved->second;
    reserved_.erase(reserved);
    for (HoldSlot part = waiter.reserved; part != kNoRecord; part = locks.hold(part).next_part) {
      if (locks[locks.hold(part).lock].name.view() >= locks[lock_].name.view()) {
        return Damaged("a request has reserved a name that comes later");
      }
    }
  }
  database_->waiters_.Add(lock_, waiter);
  return absl::OkStatus();
}

// ---- The end

absl::Status SnapshotLoader::OnEnd(FieldReader& io) {
  EndFields(io, end_);
  if (!io.AtEnd()) return Damaged("it cannot be decoded");
  absl::Status members = CheckMembers();
  if (!members.ok()) return members;
  LeaveLock();
  if (!parts_.empty() || !reserved_.empty())
    return Damaged("a hold of several names is incomplete");
  const EndRecord found{tables_.sessions.slab().live_count(), tables_.sessions.outcome_count(),
                        database_->lock_count(), tables_.locks.waiter_count(), end_.digest};
  if (found == end_) return absl::OkStatus();
  return Damaged(absl::StrCat("it counts ", end_.sessions, " sessions, ", end_.outcomes,
                              " outcomes, ", end_.locks, " locks and ", end_.waiters,
                              " waiters; there are ", found.sessions, ", ", found.outcomes, ", ",
                              found.locks, " and ", found.waiters));
}

absl::StatusOr<std::unique_ptr<LockDatabase>> SnapshotLoader::Finish() {
  LOCKD_CHECK(database_ != nullptr, "a snapshot is finished twice");
  if (!status_.ok()) return status_;
  if (last_kind_ != RecordKind::kEnd || !partial_.empty()) {
    return absl::DataLossError(absl::StrCat("a snapshot is damaged: it ends at byte ",
                                            offset_ + partial_.size(), ", before its end record"));
  }
  if (database_->digest() != end_.digest) {
    return absl::DataLossError(
        absl::StrCat("a snapshot is damaged: the digest of what was loaded, ",
                     absl::Hex(database_->digest().high, absl::kZeroPad16),
                     absl::Hex(database_->digest().low, absl::kZeroPad16),
                     ", is not the one in it, ", absl::Hex(end_.digest.high, absl::kZeroPad16),
                     absl::Hex(end_.digest.low, absl::kZeroPad16)));
  }
  database_->cleaned_all_ = !database_->HasBacklog();
  return std::move(database_);
}

}  // namespace lockd::state
