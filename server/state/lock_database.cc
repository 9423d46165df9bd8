#include "server/state/lock_database.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "protocol/base/check.h"
#include "server/state/command.h"
#include "server/state/members.h"
#include "server/state/snapshot/snapshot_content_format.h"
#include "server/state/snapshot/snapshot_writer.h"

namespace lockd::state {
namespace {

// Records that one listing call looks at.
constexpr uint32_t kListedRecordsMax = 16'384;

// So that records which stay are not hashed again at each look at the digest.
constexpr int64_t kYoungMsMax = 250;

// What a level above means, this build does not know: no replica may guess.
void CheckKnown(uint32_t feature_level) {
  LOCKD_CHECK(feature_level <= kFeatureLevelMax, "the cluster runs at feature level ",
              feature_level, ", this build knows levels up to ", kFeatureLevelMax,
              ": run a newer version of lockd");
}

}  // namespace

const char* LimitName(LimitKind limit) {
  switch (limit) {
    case LimitKind::kNone:
      return "";
    case LimitKind::kSessionsMax:
      return "sessions_max";
    case LimitKind::kLocksMax:
      return "locks_max";
    case LimitKind::kWaitersMax:
      return "waiters_max";
    case LimitKind::kLocksPerSessionMax:
      return "locks_per_session_max";
    case LimitKind::kWaitersPerSessionMax:
      return "waiters_per_session_max";
    case LimitKind::kValueBytesMax:
      return "value_bytes";
    case LimitKind::kSessionsQuota:
      return "quota.sessions";
    case LimitKind::kLocksQuota:
      return "quota.locks";
    case LimitKind::kWaitersQuota:
      return "quota.waiters";
  }
  LOCKD_UNREACHABLE("limit ", static_cast<int>(limit));
}

LockDatabase::LockDatabase(const HashKey& hash_key, uint64_t numbers_drawn)
    : counter_(numbers_drawn), locks_(&digest_sum_, hash_key), hold_ends_(&digest_sum_, hash_key) {}

LockDatabase::~LockDatabase() = default;

ApplyResult LockDatabase::Apply(ClusterTime time, absl::string_view payload) {
  LOCKD_CHECK(time >= time_, "cluster time goes back from ", time_, " to ", time);
  if (time.value() / kYoungMsMax != time_.value() / kYoungMsMax) SumYoung();
  time_ = time;
  if (locks_.names().is_large() && !payload.empty()) PrefetchNames(payload);
  const size_t count = payload.empty() ? 0 : batch_.Begin(payload);
  if (!payload.empty()) wall_time_ = batch_.wall_time();

  ApplyResult result;
  events_ = &result.events;
  queue_waits_ms_ = &result.queue_waits_ms;
  if (records_changes_) changes_ = &changes_room_;
  cleaned_up_ = 0;
  handing_on_left_ = settings_.cleanup_holds_max;
  marks_left_ = settings_.cleanup_holds_max;
  cycle_looks_left_ = kCycleLooksPerEntryMax;
  if (!left_over_.empty()) HandOn();
  CleanUp();
  if (!hold_ends_.empty()) hold_ends_.ForgetOld(time_);
  result.results.reserve(count);
  while (const Command* const command = batch_.Next()) {
    if (!ValidateCommand(*command, settings_, feature_level_).ok()) {
      result.results.push_back(Refused(Refusal::kInvalid));
      continue;
    }
    result.results.push_back(std::visit([this](const auto& c) { return Apply(c); }, *command));
  }
  LOCKD_CHECK(batch_.status().ok(), batch_.status().message());
  if (!to_mark_.empty()) MarkForWaiters();
  events_ = nullptr;
  queue_waits_ms_ = nullptr;
  changes_ = nullptr;
  result.changes = changes_room_;
  changes_room_.clear();
  if (!left_over_.empty()) TidyLeftOver();
  result.cleaned_up = cleaned_up_;
  return result;
}

// Each new name of a large table would wait for memory, one after the other. This way they wait
// side by side, which saves more than reading and hashing them twice costs.
void LockDatabase::PrefetchNames(absl::string_view payload) {
  batch_.Begin(payload);
  while (const Command* const command = batch_.Next()) {
    const auto* const acquire = std::get_if<Acquire>(command);
    if (acquire != nullptr) locks_.names().Prefetch(locks_.Hash(acquire->name));
  }
}

// ---- The cluster's own record

CommandResult LockDatabase::Apply(const Bootstrap& command) {
  if (!cluster_id_.is_zero()) return Refused(Refusal::kInvalid);
  CheckKnown(command.feature_level);
  cluster_id_ = command.cluster_id;
  feature_level_ = command.feature_level;
  settings_ = command.settings;
  members_ = command.members;
  last_node_id_ = members_.back().node_id;
  return {};
}

CommandResult LockDatabase::Apply(const RegisterMember& command) {
  const Member& news = command.member;
  const auto known = std::find_if(members_.begin(), members_.end(), [&news](const Member& member) {
    return member.node_id == news.node_id;
  });
  if (known == members_.end()) return Refused(Refusal::kInvalid);
  // Another incarnation under the same id has lost the log that the first one promised to keep.
  const bool other = !known->incarnation.is_zero() && known->incarnation != news.incarnation;
  if (other) return Refused(Refusal::kInvalid);
  known->incarnation = news.incarnation;
  if (!news.peer_address.empty()) known->peer_address = news.peer_address;
  if (!news.client_address.empty()) known->client_address = news.client_address;
  return {};
}

CommandResult LockDatabase::Apply(const SetSettings& command) {
  settings_ = command.settings;
  return {};
}

CommandResult LockDatabase::Apply(const SetFeatureLevel& command) {
  if (command.feature_level < feature_level_) return Refused(Refusal::kInvalid);
  CheckKnown(command.feature_level);
  feature_level_ = command.feature_level;
  return {};
}

CommandResult LockDatabase::Apply(const ChangeMembers& command) {
  if (!state::CheckChange(command, members_, last_node_id_).ok()) {
    return Refused(Refusal::kInvalid);
  }
  members_ = MembersAfter(command, members_);
  if (!command.added.empty()) last_node_id_ = command.added.back().node_id;
  return {};
}

absl::Status LockDatabase::CheckChange(const ChangeMembers& change) const {
  const absl::Status valid = ValidateCommand(change, settings_, feature_level_);
  return valid.ok() ? state::CheckChange(change, members_, last_node_id_) : valid;
}

uint64_t LockDatabase::NextNumber() {
  LOCKD_CHECK(counter_ < uint64_t{std::numeric_limits<int64_t>::max()}, "the counter is used up");
  return ++counter_;
}

// ---- Reads

LockView LockDatabase::ViewOf(uint32_t lock) const {
  const LockRecord& record = locks_[lock];
  LockView view;
  view.name = std::string(record.name.view());
  view.held = true;
  static_cast<HoldView&>(view) = ViewOf(locks_.hold(record.first_hold));
  view.holds = locks_.HoldsOf(lock);
  view.waiters = record.waiter_count;
  view.previous = hold_ends_.Find(view.name, time_).end;
  return view;
}

HoldView LockDatabase::ViewOf(const HoldRecord& hold) const {
  HoldView view;
  view.state = hold.state();
  view.session = hold.session;
  if (hold.state() != HoldState::kReserved) view.token = hold.token;
  view.mode = hold.spec.mode;
  view.permits = hold.spec.more->permits;
  view.granted_wall = hold.granted_wall;
  ClusterTime end = kNeverCluster;
  const uint32_t slot = sessions_.Find(hold.session);
  if (slot != kNoRecord) view.owner_id = sessions_[slot].owner_id;
  if (hold.session_slot != kNoRecord) {
    end = sessions_[hold.session_slot].effective_deadline();
    // The last of several names has the maximum.
    const uint32_t whole = sessions_.FindHold(hold.session_slot, hold.acquire);
    if (whole != kNoRecord) {
      end = std::min(end, locks_.hold(whole).deadline());
      view.is_revoked = locks_.hold(whole).is_revoked();
    }
  } else {
    end = hold.deadline();
  }
  view.expiration_wall = wall_time_ + (end - time_);
  return view;
}

std::vector<WaiterView> LockDatabase::GetQueue(absl::string_view name, size_t count_max) const {
  std::vector<WaiterView> queue;
  const uint32_t lock = locks_.Find(name);
  if (lock == kNoRecord) return queue;
  const uint32_t conversion = locks_.ConversionAt(lock);
  const uint32_t first = locks_[lock].first_waiter;
  uint32_t next = conversion == kNoRecord ? first : conversion;
  while (next != kNoRecord && queue.size() < count_max) {
    const WaiterRecord& waiter = locks_.waiter(next);
    next = next == conversion ? first : waiter.next;
    WaiterView& view = queue.emplace_back();
    view.session = waiter.session;
    view.owner_id = sessions_[waiter.session_slot].owner_id;
    view.acquire = waiter.acquire;
    view.mode = waiter.spec.mode;
    view.permits = waiter.spec.more->permits;
    view.of = waiter.spec.more->of;
    if (waiter.queued_at != kNeverCluster) view.waiting_ms = time_ - waiter.queued_at;
    view.is_convert = waiter.is_conversion();
  }
  return queue;
}

LockView LockDatabase::GetLock(absl::string_view name) const {
  const uint32_t lock = locks_.Find(name);
  if (lock == kNoRecord) {
    LockView free;
    free.name = std::string(name);
    free.previous = hold_ends_.Find(name, time_).end;
    return free;
  }
  LockView view = ViewOf(lock);
  const HoldRecord& first = locks_.hold(locks_[lock].first_hold);
  view.value = first.spec.more->value;
  for (uint32_t id = first.next; id != kNoRecord && view.others.size() + 1 < kHoldsShownMax;
       id = locks_.hold(id).next) {
    view.others.push_back(ViewOf(locks_.hold(id)));
    view.others.back().value = locks_.hold(id).spec.more->value;
  }
  return view;
}

uint64_t LockDatabase::ListLocks(absl::string_view prefix, uint64_t cursor, size_t count_max,
                                 std::vector<LockView>* locks, const Rights* rights,
                                 size_t* scan_budget) const {
  // The cursor is a slab id: a lock keeps its record, hence its place, while it is held.
  const Slab<LockRecord>& slab = locks_.slab();
  const uint64_t end = std::min<uint64_t>(slab.end_id(), cursor + kListedRecordsMax);
  size_t count = 0;
  for (; cursor < end && count < count_max; ++cursor) {
    if (scan_budget != nullptr && *scan_budget == 0) break;
    if (scan_budget != nullptr) --*scan_budget;
    const auto lock = static_cast<uint32_t>(cursor);
    if (!slab.IsLive(lock) || !absl::StartsWith(slab[lock].name.view(), prefix)) continue;
    if (rights != nullptr && !rights->Allow(Verb::kRead, slab[lock].name.view())) continue;
    locks->push_back(ViewOf(lock));
    ++count;
  }
  return cursor < slab.end_id() ? cursor : 0;
}

uint64_t LockDatabase::ListSessions(uint64_t cursor, size_t count_max,
                                    std::vector<SessionView>* sessions, size_t* scan_budget) const {
  const Slab<Session>& slab = sessions_.slab();
  const uint64_t end = std::min<uint64_t>(slab.end_id(), cursor + kListedRecordsMax);
  size_t count = 0;
  for (; cursor < end && count < count_max; ++cursor) {
    if (scan_budget != nullptr && *scan_budget == 0) break;
    if (scan_budget != nullptr) --*scan_budget;
    const auto slot = static_cast<uint32_t>(cursor);
    if (!slab.IsLive(slot) || !slab[slot].IsLiveAt(time_)) continue;
    const Session& session = slab[slot];
    SessionView& view = sessions->emplace_back();
    view.session = session.id;
    view.owner_id = session.owner_id;
    view.ttl_ms = session.ttl_ms;
    view.grace_ms = session.grace_ms;
    view.remaining_ms = session.effective_deadline() - time_;
    view.holds = session.holds;
    view.waiters = session.waiting_names;
    view.epoch = session.epoch;
    ++count;
  }
  return cursor < slab.end_id() ? cursor : 0;
}

bool LockDatabase::SessionIsLive(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  return slot != kNoRecord && sessions_[slot].IsLiveAt(time_);
}

bool LockDatabase::SessionHasEnded(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  return slot != kNoRecord && !sessions_[slot].IsLiveAt(time_);
}

int64_t LockDatabase::SessionGraceMs(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  return slot != kNoRecord && sessions_[slot].IsLiveAt(time_) ? sessions_[slot].grace_ms : 0;
}

uint64_t LockDatabase::SessionAcquires(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  return slot != kNoRecord ? sessions_[slot].holds + sessions_[slot].waits : 0;
}

uint64_t LockDatabase::NamesOf(SessionId session, Sequence acquire) const {
  const uint32_t slot = sessions_.Find(session);
  if (slot == kNoRecord) return 0;
  const auto found = sessions_[slot].acquires.find(acquire);
  if (found == sessions_[slot].acquires.end()) return 0;
  const uint32_t record = found->second.record();
  uint64_t names = 0;
  uint32_t part = found->second.is_waiting() ? locks_.waiter(record).reserved : record;
  for (; part != kNoRecord; part = locks_.hold(part).next_part) ++names;
  return names;
}

Sequence LockDatabase::AcquireOf(absl::string_view name, FencingToken token) const {
  const uint32_t lock = locks_.Find(name);
  const uint32_t hold = lock == kNoRecord ? kNoRecord : locks_.FindHold(lock, token);
  return hold == kNoRecord ? Sequence(0) : locks_.hold(hold).acquire;
}

std::vector<Sequence> LockDatabase::OutcomesThrough(SessionId session, Sequence through) const {
  std::vector<Sequence> acquires;
  const uint32_t slot = sessions_.Find(session);
  if (slot == kNoRecord) return acquires;
  for (const auto& [acquire, outcome] : sessions_[slot].outcomes) {
    if (acquire > through || acquires.size() == kAcknowledgedAcquiresMax) break;
    acquires.push_back(acquire);
  }
  return acquires;
}

std::vector<Sequence> LockDatabase::RevokedAcquires(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  return slot == kNoRecord ? std::vector<Sequence>() : sessions_[slot].revoked();
}

std::vector<Sequence> LockDatabase::WantedAcquires(SessionId session, size_t count_max) const {
  std::vector<Sequence> acquires;
  const uint32_t slot = sessions_.Find(session);
  if (slot == kNoRecord || sessions_[slot].marks == nullptr) return acquires;
  for (const Sequence acquire : sessions_[slot].marks->wanted) {
    if (acquires.size() == count_max) break;
    acquires.push_back(acquire);
  }
  return acquires;
}

ClusterTime LockDatabase::NextDeadline() const {
  return deadlines_.empty() ? kNeverCluster : deadlines_.earliest().time;
}

bool LockDatabase::HasBacklog() const {
  return NextDeadline() <= time_ || !left_over_.empty() || !to_mark_.empty();
}

// ---- Snapshots

void LockDatabase::BeginSnapshot() {
  LOCKD_CHECK(snapshot_ == nullptr && !is_applying(), "a snapshot begins at a wrong moment");
  const ClusterRecord cluster{time_,          wall_time_, counter_,     cluster_id_,
                              feature_level_, settings_,  last_node_id_};
  snapshot_ = std::make_unique<SnapshotWriter>(cluster, members_, *policy_, digest(), &sessions_,
                                               &hold_ends_, &locks_);
  sessions_.set_snapshot(snapshot_.get());
  hold_ends_.set_snapshot(snapshot_.get());
  locks_.set_snapshot(snapshot_.get());
}

bool LockDatabase::NextSnapshotPiece(size_t bytes_max, std::string* piece) {
  LOCKD_CHECK(snapshot_ != nullptr, "no snapshot is under way");
  if (!snapshot_->NextPiece(bytes_max, piece)) return false;
  CancelSnapshot();
  return true;
}

void LockDatabase::CancelSnapshot() {
  sessions_.set_snapshot(nullptr);
  hold_ends_.set_snapshot(nullptr);
  locks_.set_snapshot(nullptr);
  snapshot_.reset();
}

// ---- Digest

// What ChangeMembers alone can bring about, as records of its own: without it the sum is that of
// the builds that did not know it.
void LockDatabase::AddChangesTo(DigestSum* sum) const {
  if (AreAsFounded(members_, last_node_id_)) return;
  sum->Add(Hasher(DigestTag::kLastNodeId).Word(last_node_id_).Finish());
  for (const Member& member : members_) {
    sum->Add(Hasher(DigestTag::kRole)
                 .Word(member.node_id)
                 .Word(uint64_t{static_cast<uint8_t>(member.role)})
                 .Finish());
  }
}

void LockDatabase::SumYoung() {
  sessions_.SumYoung();
  locks_.SumYoung();
}

DigestSum LockDatabase::digest_sum() const {
  DigestSum sum = digest_sum_;
  sessions_.AddYoungTo(&sum);
  locks_.AddYoungTo(&sum);
  return sum;
}

Digest LockDatabase::digest() const {
  DigestSum sum = digest_sum();
  const Settings& s = settings_;
  sum.Add(Hasher(DigestTag::kCluster)
              .Word(time_)
              .Word(wall_time_)
              .Word(counter_)
              .Word(cluster_id_)
              .Word(uint64_t{feature_level_})
              .Word(s.session_ttl_ms_min)
              .Word(s.session_ttl_ms_max)
              .Word(s.grace_ms_min)
              .Word(s.sessions_max)
              .Word(s.locks_max)
              .Word(s.waiters_max)
              .Word(s.locks_per_session_max)
              .Word(s.waiters_per_session_max)
              .Word(s.cleanup_holds_max)
              .Finish());
  for (const Member& member : members_) {
    sum.Add(Hasher(DigestTag::kMember)
                .Word(member.node_id)
                .Bytes(member.peer_address)
                .Bytes(member.client_address)
                .Word(member.incarnation)
                .Finish());
  }
  AddChangesTo(&sum);
  sum.Add(policy_digest_);
  return sum.value();
}

}  // namespace lockd::state
