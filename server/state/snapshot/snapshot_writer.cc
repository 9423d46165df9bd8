#include "server/state/snapshot/snapshot_writer.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"

namespace lockd::state {
namespace {

constexpr uint64_t kNoNumber = std::numeric_limits<uint64_t>::max();

// ---- Each kind of record as the fields that AppendRecord wants

auto FieldsOf(const Session& session, uint16_t version) {
  return [&session, version](FieldWriter& io) {
    SessionFields(io, session, session.revoked(), version);
  };
}

auto FieldsOf(const Reply& reply, uint16_t version) {
  return [&reply, version](FieldWriter& io) {
    io.Number(reply.sequence);
    io.Enum(static_cast<ReplyKind>(reply.value.index() + 1));
    std::visit([&io, version](const auto& value) { ReplyValueFields(io, value, version); },
               reply.value);
  };
}

auto FieldsOf(Sequence acquire, const KeptOutcome& outcome, uint16_t version) {
  return [acquire, &outcome, version](FieldWriter& io) {
    io.Number(acquire);
    AcquireResultFields(io, outcome.result, version);
  };
}

auto FieldsOf(const HoldEnds::Record& record, uint16_t version) {
  return [&record, version](FieldWriter& io) { HoldEndFields(io, record, version); };
}

auto FieldsOf(const LockRecord& lock, const HoldRecord& hold) {
  return [&lock, &hold](FieldWriter& io) {
    const absl::string_view name = lock.name.view();
    LockFields(io, name, hold);
  };
}

auto FieldsOf(const WaiterRecord& waiter, uint16_t version) {
  return [&waiter, version](FieldWriter& io) { WaiterFields(io, waiter, version); };
}

}  // namespace

template <typename Fields>
void SnapshotWriter::Queue(RecordKind kind, Fields fields) {
  auto payload = std::make_shared<std::string>();
  FieldWriter writer(*payload);
  fields(writer);
  metadata_.emplace_back(kind, std::move(payload));
}

void SnapshotWriter::QueueChunks(const StoredPolicy& policy) {
  for (const auto& chunk : policy.chunks()) metadata_.emplace_back(RecordKind::kPolicyChunk, chunk);
}

void SnapshotWriter::QueuePolicy(const PolicyRecord& record) {
  const uint64_t upload_id = record.content->upload_id();
  if (upload_id == 0) {
    const Policy policy = record.content->DecodeChunk(0);
    Queue(RecordKind::kPolicy, [&](FieldWriter& io) { PolicyRecordFields(io, policy, record); });
    return;
  }
  QueueChunks(*record.content);
  Queue(RecordKind::kPolicyCommit,
        [&](FieldWriter& io) { CommittedPolicyFields(io, upload_id, record); });
}

SnapshotWriter::SnapshotWriter(const ClusterRecord& cluster, const ClusterMetadata& metadata,
                               const Digest& digest, const SessionTable* sessions,
                               const HoldEnds* hold_ends, const LockTable* locks)
    : sessions_(sessions),
      hold_ends_(hold_ends),
      locks_(locks),
      version_(SnapshotVersionOf(cluster.feature_level, metadata.members(), cluster.last_node_id)),
      last_number_(cluster.last_number),
      last_hold_end_(hold_ends->last_number()),
      sessions_end_(sessions->slab().end_index()),
      locks_end_(locks->slab().end_index()),
      end_{sessions->slab().live_count(), sessions->outcome_count(), locks->hold_count(),
           locks->waiter_count(), digest},
      next_hold_end_(hold_ends->first()) {
  ready_.append(kSnapshotMagic.data(), kSnapshotMagic.size());
  AppendLittle(ready_, version_);
  AppendRecord(
      RecordKind::kCluster, [&](FieldWriter& io) { ClusterFields(io, cluster, version_); },
      &ready_);
  if (metadata.policy()->version != 0) QueuePolicy(*metadata.policy());
  if (metadata.staged_policy() != nullptr) QueueChunks(*metadata.staged_policy());
  for (const Member& member : metadata.members()) {
    Queue(RecordKind::kMember, [&](FieldWriter& io) { MemberRecordFields(io, member, version_); });
  }
  if (hold_ends->lost_at().has_value()) {
    const HoldEnds::Record lost{.name = "", .end = HoldEnd::kUnknown, .at = *hold_ends->lost_at()};
    AppendRecord(RecordKind::kHoldEnd, FieldsOf(lost, version_),
                 &images_[{RecordKind::kSession, sessions_end_, RecordKind::kHoldEnd, 0}]);
  }
}

bool SnapshotWriter::NextPiece(size_t bytes_max, std::string* piece) {
  LOCKD_CHECK(bytes_max > 0, "a piece of no bytes");
  looks_ = 0;
  while (ready_.size() < bytes_max && !is_complete_ && looks_ < kLooksMax) {
    ++looks_;
    Step();
  }
  piece->assign(ready_, 0, bytes_max);
  ready_.erase(0, piece->size());
  return is_complete_ && ready_.empty();
}

// ---- Images

template <typename Fields>
void SnapshotWriter::Save(const Place& place, Fields fields) {
  std::string image;
  AppendRecord(place.kind, fields, &image);
  const bool is_first = images_.emplace(place, std::move(image)).second;
  LOCKD_CHECK(is_first, "what is gone goes again, in slot ", place.slot);
  ++images_saved_;
  LOCKD_REACH(kStateChangedUnderSnapshot);
}

void SnapshotWriter::BeforeSessionChanges(SessionSlot slot) {
  const Session& session = (*sessions_)[slot];
  const Place place{RecordKind::kSession, slot.index(), RecordKind::kSession, 0};
  // The only thing that changes more than once.
  if (!IsOld(session.id.value()) || place < at_ || images_.contains(place)) return;
  Save(place, FieldsOf(session, version_));
}

void SnapshotWriter::BeforeReplyGoes(SessionSlot slot, const Reply& reply) {
  const Place place{RecordKind::kSession, slot.index(), RecordKind::kReply, reply.sequence.value()};
  if (reply.era == sessions_->era() || place < at_) return;
  Save(place, FieldsOf(reply, version_));
}

void SnapshotWriter::BeforeOutcomeGoes(SessionSlot slot, Sequence acquire,
                                       const KeptOutcome& outcome) {
  const Place place{RecordKind::kSession, slot.index(), RecordKind::kOutcome, acquire.value()};
  if (outcome.era == sessions_->era() || place < at_) return;
  Save(place, FieldsOf(acquire, outcome, version_));
}

void SnapshotWriter::BeforeHoldEndGoes(HoldEnds::RecordSlot id) {
  const HoldEnds::Record& record = (*hold_ends_)[id];
  if (id == next_hold_end_) next_hold_end_ = record.next;
  const Place place{RecordKind::kSession, sessions_end_, RecordKind::kHoldEnd, record.number};
  if (record.number > last_hold_end_ || place < at_) return;
  Save(place, FieldsOf(record, version_));
}

void SnapshotWriter::SaveHold(const HoldRecord& hold) {
  const uint64_t token = hold.first_token().value();
  const Place place{RecordKind::kLock, hold.lock.index(), RecordKind::kLock, token};
  if (!IsOld(token) || place < at_ || images_.contains(place)) return;
  Save(place, FieldsOf((*locks_)[hold.lock], hold));
}

void SnapshotWriter::BeforeHoldChanges(HoldSlot hold) {
  SaveHold(locks_->hold(hold));
}

void SnapshotWriter::BeforeHoldEnds(HoldSlot hold) {
  const HoldRecord& record = locks_->hold(hold);
  if (hold == next_hold_) next_hold_ = record.next;
  SaveHold(record);
}

void SnapshotWriter::BeforeWaiterGoes(WaiterSlot waiter) {
  const WaiterRecord& record = locks_->waiter(waiter);
  if (waiter == next_waiter_) next_waiter_ = record.next;
  const Place place{RecordKind::kLock, record.lock.index(), RecordKind::kWaiter, record.position};
  if (!IsOld(record.position) || place < at_ || requeued_.contains(record.position)) return;
  Save(place, FieldsOf(record, version_));
  queue_names_.try_emplace(place.slot, (*locks_)[record.lock].name.view());
}

void SnapshotWriter::OnWaiterQueued(WaiterSlot waiter) {
  const uint64_t position = locks_->waiter(waiter).position;
  if (IsOld(position)) requeued_.insert(position);
}

bool SnapshotWriter::IsImageNext(uint64_t live_number) const {
  if (images_.empty()) return false;
  const Place& first = images_.begin()->first;
  return first.section == at_.section && first.slot == at_.slot && first.kind == at_.kind &&
         first.number <= live_number;
}

void SnapshotWriter::WriteImage() {
  const auto image = images_.begin();
  at_.number = image->first.number + 1;
  ready_ += image->second;
  images_.erase(image);
}

// ---- The walk

void SnapshotWriter::Step() {
  if (!metadata_.empty()) {
    const std::string& payload = *metadata_.front().second;
    AppendRecord(
        metadata_.front().first, [&](FieldWriter&) { ready_ += payload; }, &ready_);
    metadata_.pop_front();
    return;
  }
  switch (at_.kind) {
    case RecordKind::kSession:
      return StepSession();
    case RecordKind::kReply:
      return StepReply();
    case RecordKind::kOutcome:
      return StepOutcome();
    case RecordKind::kHoldEnd:
      return StepHoldEnd();
    case RecordKind::kLock:
      return StepLock();
    case RecordKind::kWaiter:
      return StepWaiter();
    case RecordKind::kEnd:
      return StepEnd();
    case RecordKind::kCluster:
    case RecordKind::kPolicy:
    case RecordKind::kPolicyChunk:
    case RecordKind::kPolicyCommit:
    case RecordKind::kMember:
    case RecordKind::kFreeLock:
      break;  // written in the beginning, or by StepLock
  }
  LOCKD_UNREACHABLE("a walk at ", static_cast<int>(at_.kind));
}

// Moves `at_` on to the next slot that is or was in use; false: it is not known yet whether that
// one is, or there is none any more.
template <typename T>
bool SnapshotWriter::IsAtSlotInUse(const Slab<T>& slab, uint32_t end) {
  uint32_t next = slab.NextLive(at_.slot, end);
  if (!images_.empty() && images_.begin()->first.section == at_.section) {
    const uint32_t slot = images_.begin()->first.slot;
    LOCKD_CHECK(slot >= at_.slot, "slot ", slot, " was passed over and has an image");
    next = std::min(next, slot);
  }
  return std::exchange(at_.slot, next) == next && next != end;
}

const Session* SnapshotWriter::OldSession() const {
  const Slab<Session>& slab = sessions_->slab();
  const SessionSlot slot(at_.slot);
  if (!slab.IsLive(slot) || !IsOld(slab[slot].id.value())) return nullptr;
  return &slab[slot];
}

void SnapshotWriter::StepSession() {
  if (!IsAtSlotInUse(sessions_->slab(), sessions_end_)) {
    if (at_.slot == sessions_end_) at_.kind = RecordKind::kHoldEnd;
    return;
  }
  if (IsImageNext(0)) {
    WriteImage();
  } else if (const Session* session = OldSession()) {
    AppendRecord(RecordKind::kSession, FieldsOf(*session, version_), &ready_);
  } else {
    ++at_.slot;
    return;
  }
  at_.kind = RecordKind::kReply;
  at_.number = 0;
}

void SnapshotWriter::StepReply() {
  const Session* session = OldSession();
  const Reply* reply =
      session == nullptr ? nullptr : session->replies.AtOrAfter(Sequence(at_.number));
  if (IsImageNext(reply == nullptr ? kNoNumber : reply->sequence.value())) return WriteImage();
  if (reply == nullptr) {
    at_.kind = RecordKind::kOutcome;
    at_.number = 0;
    return;
  }
  if (reply->era != sessions_->era()) AppendRecord(at_.kind, FieldsOf(*reply, version_), &ready_);
  at_.number = reply->sequence.value() + 1;
}

void SnapshotWriter::StepOutcome() {
  const Session* session = OldSession();
  const SequenceMap<KeptOutcome>::Item* outcome = nullptr;
  if (session != nullptr) {
    const auto at = session->outcomes.lower_bound(Sequence(at_.number));
    if (at != session->outcomes.end()) outcome = &*at;
  }
  if (IsImageNext(outcome == nullptr ? kNoNumber : outcome->first.value())) return WriteImage();
  if (outcome == nullptr) {
    at_ = {RecordKind::kSession, at_.slot + 1, RecordKind::kSession, 0};
    return;
  }
  if (outcome->second.era != sessions_->era()) {
    AppendRecord(at_.kind, FieldsOf(outcome->first, outcome->second, version_), &ready_);
  }
  at_.number = outcome->first.value() + 1;
}

void SnapshotWriter::StepHoldEnd() {
  const HoldEnds::Record* end =
      next_hold_end_ == kNoRecord ? nullptr : &(*hold_ends_)[next_hold_end_];
  if (end != nullptr && end->number > last_hold_end_) end = nullptr;
  if (IsImageNext(end == nullptr ? kNoNumber : end->number)) return WriteImage();
  if (end == nullptr) {
    next_hold_end_ = kNoRecord;
    at_ = {RecordKind::kLock, 0, RecordKind::kLock, 0};
    return;
  }
  AppendRecord(at_.kind, FieldsOf(*end, version_), &ready_);
  at_.number = end->number + 1;
  next_hold_end_ = end->next;
}

void SnapshotWriter::StepLock() {
  const Slab<LockRecord>& slab = locks_->slab();
  const LockSlot lock(at_.slot);
  const bool has_begun = at_.number != 0;
  if (!has_begun) {
    if (!IsAtSlotInUse(slab, locks_end_)) {
      if (at_.slot == locks_end_) at_ = {RecordKind::kEnd, 0, RecordKind::kEnd, 0};
      return;
    }
    next_hold_ = slab.IsLive(lock) ? slab[lock].first_hold : kNoRecord;
  }
  const HoldRecord* hold = next_hold_ == kNoRecord ? nullptr : &locks_->hold(next_hold_);
  if (hold != nullptr && hold->first_token().value() < at_.number) {
    next_hold_ = hold->next;  // it has changed since, and was written as it was
    return;
  }
  if (hold != nullptr && !IsOld(hold->first_token().value())) hold = nullptr;
  if (IsImageNext(hold == nullptr ? kNoNumber : hold->first_token().value())) return WriteImage();
  if (hold != nullptr) {
    AppendRecord(at_.kind, FieldsOf(slab[lock], *hold), &ready_);
    at_.number = hold->first_token().value() + 1;
    next_hold_ = hold->next;
    return;
  }
  // Whoever holds it now: as long as somebody of then waits, the record is the one of then.
  next_waiter_ = slab.IsLive(lock) ? slab[lock].first_waiter : kNoRecord;
  is_lock_unwritten_ = !has_begun;
  at_.kind = RecordKind::kWaiter;
  at_.number = 0;
  StepWaiter();
}

void SnapshotWriter::WriteFreeLock() {
  const auto saved = queue_names_.find(at_.slot);
  const absl::string_view name = saved == queue_names_.end()
                                     ? (*locks_)[LockSlot(at_.slot)].name.view()
                                     : absl::string_view(saved->second);
  AppendRecord(
      RecordKind::kFreeLock, [name](FieldWriter& io) { io.Bytes(name); }, &ready_);
}

const WaiterRecord* SnapshotWriter::OldWaiter() const {
  const WaiterRecord* next = next_waiter_ == kNoRecord ? nullptr : &locks_->waiter(next_waiter_);
  // A conversion is in no queue: it has its place among those who are.
  const LockSlot lock(at_.slot);
  const WaiterSlot id = locks_->slab().IsLive(lock) ? locks_->ConversionAt(lock) : kNoRecord;
  if (id != kNoRecord) {
    const WaiterRecord& conversion = locks_->waiter(id);
    const bool is_next = next == nullptr || conversion.position < next->position;
    if (is_next && conversion.position >= at_.number) next = &conversion;
  }
  return next != nullptr && IsOld(next->position) ? next : nullptr;
}

void SnapshotWriter::StepWaiter() {
  const WaiterRecord* const waiter = OldWaiter();
  if (waiter != nullptr && requeued_.contains(waiter->position)) {
    next_waiter_ = waiter->next;
    return;
  }
  const bool is_image_next = IsImageNext(waiter == nullptr ? kNoNumber : waiter->position);
  if ((is_image_next || waiter != nullptr) && std::exchange(is_lock_unwritten_, false)) {
    WriteFreeLock();
  }
  if (is_image_next) return WriteImage();
  if (waiter == nullptr) {
    next_waiter_ = kNoRecord;
    queue_names_.erase(at_.slot);
    at_ = {RecordKind::kLock, at_.slot + 1, RecordKind::kLock, 0};
    return;
  }
  AppendRecord(at_.kind, FieldsOf(*waiter, version_), &ready_);
  at_.number = waiter->position + 1;
  if (!waiter->is_conversion()) next_waiter_ = waiter->next;
}

void SnapshotWriter::StepEnd() {
  LOCKD_CHECK(images_.empty(), images_.size(), " images were passed over");
  AppendRecord(
      RecordKind::kEnd, [this](FieldWriter& io) { EndFields(io, end_); }, &ready_);
  is_complete_ = true;
}

}  // namespace lockd::state
