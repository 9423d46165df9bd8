#include "server/state/lock_database.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "server/state/apply/budget.h"
#include "server/state/command.h"
#include "server/state/invariants/invariants.h"
#include "server/state/refounding.h"
#include "server/state/snapshot/snapshot_content_format.h"
#include "server/state/snapshot/snapshot_writer.h"

namespace lockd::state {
namespace {

// Records that one listing call looks at.
constexpr uint32_t kListedRecordsMax = 16'384;

// So that records which stay are not hashed again at each look at the digest.
constexpr int64_t kYoungMsMax = 250;

template <typename Part, typename C>
concept Applies = requires(Part& part, const C& command) {
  part.Apply(command);
};

// Returns true if all holds of a held lock are closed or restored. The newest hold that is not
// closed decides, because those before a restored one have all ended. The search gives up after
// kHoldsShownMax closed holds, and subtracts them from `scan_budget`, which may be null.
bool IsDelayed(const Tables& tables, LockSlot lock, size_t* scan_budget) {
  if (tables.locks.IsClosed(lock)) return true;
  HoldSlot id = tables.locks[lock].first_hold;
  for (size_t passed = 0; passed < kHoldsShownMax; ++passed) {
    id = tables.locks.hold(id).previous;
    if (!tables.locks.hold(id).is_closed()) return tables.IsRestored(tables.locks.hold(id));
    if (scan_budget != nullptr && *scan_budget > 0) --*scan_budget;
  }
  return false;
}

HoldView ViewOf(const Tables& tables, const HoldRecord& hold) {
  HoldView view;
  view.state = hold.state();
  view.session = hold.session;
  if (hold.state() != HoldState::kReserved) view.token = hold.token;
  view.mode = hold.spec.mode;
  view.permits = hold.spec.more->permits;
  view.of = hold.spec.more->of;
  view.granted_wall = hold.granted_wall;
  ClusterTime end = kNeverCluster;
  view.owner_id = tables.OwnerOf(hold);
  if (hold.session_slot != kNoRecord) {
    end = tables.sessions[hold.session_slot].effective_deadline();
    view.is_restored = tables.IsRestored(hold);
    // The last of several names has the maximum.
    const HoldSlot whole = tables.sessions.FindHold(hold.session_slot, hold.acquire);
    if (whole != kNoRecord) {
      end = std::min(end, tables.locks.hold(whole).deadline());
      view.is_revoked = tables.locks.hold(whole).is_revoked();
    }
  } else {
    end = hold.deadline();
    view.is_lock_delay = tables.IsLockDelay(hold);
  }
  view.expiration_wall = tables.wall_time + (end - tables.time);
  return view;
}

// Returns a view of the hold's lock with only this hold.
LockView LockViewOf(const Tables& tables, const HoldRecord& hold) {
  const LockSlot lock = hold.lock;
  const LockRecord& record = tables.locks[lock];
  LockView view;
  view.name = std::string(record.name.view());
  view.held = true;
  static_cast<HoldView&>(view) = ViewOf(tables, hold);
  view.value = hold.spec.more->value;
  view.holds = tables.locks.HoldsOf(lock);
  view.waiters = record.waiter_count;
  view.previous = tables.LastEndOf(view.name).end;
  return view;
}

LockView HeldLockView(const Tables& tables, LockSlot lock, size_t holds_max) {
  const HoldRecord& first = tables.locks.hold(tables.locks[lock].first_hold);
  LockView view = LockViewOf(tables, first);
  view.is_delayed = IsDelayed(tables, lock, /*scan_budget=*/nullptr);
  for (HoldSlot id = first.next; id != kNoRecord && view.others.size() + 1 < holds_max;
       id = tables.locks.hold(id).next) {
    view.others.push_back(ViewOf(tables, tables.locks.hold(id)));
    view.others.back().value = tables.locks.hold(id).spec.more->value;
  }
  return view;
}

LockView FreeLockView(const Tables& tables, absl::string_view name, uint64_t waiters) {
  LockView view;
  view.name = std::string(name);
  view.waiters = waiters;
  view.previous = tables.LastEndOf(name).end;
  return view;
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
    case LimitKind::kValueBytesQuota:
      return "quota.value_bytes";
    case LimitKind::kRestoreDelay:
      return "restore_delay";
  }
  LOCKD_UNREACHABLE("limit ", static_cast<int>(limit));
}

LockDatabase::LockDatabase(const HashKey& hash_key, uint64_t numbers_drawn)
    : tables_(hash_key, numbers_drawn) {}

LockDatabase::~LockDatabase() = default;

template <typename C>
CommandResult LockDatabase::Dispatch(const C& command) {
  if constexpr (Applies<LockCommands, C>) {
    return lock_commands_.Apply(command);
  } else if constexpr (Applies<SessionLifecycle, C>) {
    return session_lifecycle_.Apply(command);
  } else {
    return ApplyToCluster(command);
  }
}

template <typename C>
CommandResult LockDatabase::ApplyToCluster(const C& command) {
  const uint32_t level = feature_level();
  CommandResult result = tables_.cluster.Apply(command);
  if (level < 7 && feature_level() >= 7) BeginLevel7();
  return result;
}

void LockDatabase::BeginLevel7() {
  tables_.restore_delay.longest_ttl_ms = session_lifecycle_.LongestTtlMs();
  tables_.locks.EnforceSizes();
  // A waiter in the backlog may no longer fit. It then waits for the holders.
  granter_.ForEachInBacklog([this](LockSlot lock) { notices_.OnLockChanged(lock); });
}

// A session that exists may have sent any requests already, so its acquire is left to its client.
CommandResult LockDatabase::Dispatch(const OpenAndAcquire& command) {
  if (command.open_index != 0 && command.open_index != open_index()) {
    CommandResult outdated;
    outdated.value.emplace<SessionResult>();
    return outdated;
  }
  CommandResult opened = session_lifecycle_.Apply(command.open);
  auto* const session = std::get_if<SessionResult>(&opened.value);
  if (session == nullptr || session->found) return opened;

  Acquire acquire = command.acquire;
  acquire.mutation = {session->session, session->epoch, kFirstSequence, Sequence(0), {}};
  CommandResult result = lock_commands_.Apply(acquire);
  const AcquireResult reply = std::get<AcquireResult>(result.value);
  if (reply.kind != AcquireOutcomeKind::kGranted && reply.kind != AcquireOutcomeKind::kQueued) {
    session_lifecycle_.Discard(session->session);
    *session = {};
  }
  session->outcomes.emplace_back(kFirstSequence, reply);
  result.value = std::move(*session);
  return result;
}

// A Refound is a Bootstrap that also moves the counter forward, and begins the RestoreDelay.
CommandResult LockDatabase::Dispatch(const Refound& command) {
  if (command.numbers_from <= tables_.last_number) return Refused(Refusal::kInvalid);
  CommandResult result = ApplyToCluster(command.bootstrap);
  if (result.refusal != Refusal::kNone) return result;
  if (RestoreDelay& delay = tables_.restore_delay; delay.longest_ttl_ms > 0) {
    delay.until = tables_.LeaseFromNow(delay.longest_ttl_ms);
    delay.token = tables_.last_number;
    granter_.RebuildBacklog();
  }
  tables_.last_number = command.numbers_from;
  return result;
}

// A restored cluster takes its counter from the wall clock. If the counter were ahead of the clock,
// a restore from an earlier backup would grant lower tokens than this cluster has.
CommandResult LockDatabase::Dispatch(const RaiseTokenFloor& command) {
  if (command.token <= tables_.last_number) return {};
  if (!NumbersFrom(command.token, tables_.wall_time)) return Refused(Refusal::kInvalid);
  tables_.last_number = command.token;
  return {};
}

// Indexing a chunk is more work than its bytes suggest. Reporting it keeps a node that catches up
// from applying many chunks in one loop iteration.
CommandResult LockDatabase::Dispatch(const StagePolicy& command) {
  constexpr size_t kBytesPerUnit = 16;
  context_.AddCleanedUp(SizeOf(command.chunk) / kBytesPerUnit);
  return tables_.cluster.Apply(command);
}

ApplyResult LockDatabase::Apply(ClusterTime time, absl::string_view payload) {
  LOCKD_CHECK(time >= tables_.time, "cluster time goes back from ", tables_.time, " to ", time);
  if (time.value() / kYoungMsMax != tables_.time.value() / kYoungMsMax) tables_.SumYoung();
  const bool was_delayed = tables_.is_restore_delayed();
  tables_.time = time;
  if (was_delayed && !tables_.is_restore_delayed()) granter_.RebuildBacklog();
  if (tables_.locks.names().is_large() && !payload.empty()) PrefetchNames(payload);
  const size_t count = payload.empty() ? 0 : batch_.Begin(payload);
  if (!payload.empty()) tables_.wall_time = batch_.wall_time();

  ApplyResult result;
  const ClusterMetadata& cluster = tables_.cluster;
  context_.Begin(cluster.settings(), records_changes_, &result);
  if (granter_.has_backlog()) granter_.HandOver();
  CleanUp();
  if (!tables_.hold_ends.empty()) tables_.hold_ends.ForgetOld(time, cluster.feature_level());
  result.results.reserve(count);
  while (const Command* const command = batch_.Next()) {
    if (!ValidateCommand(*command, cluster.settings(), cluster.feature_level()).ok()) {
      result.results.push_back(Refused(Refusal::kInvalid));
      continue;
    }
    result.results.push_back(std::visit([this](const auto& c) { return Dispatch(c); }, *command));
  }
  LOCKD_CHECK(batch_.status().ok(), batch_.status().message());
  if (absences_.has_backlog()) absences_.ContinueSweeps();
  if (notices_.has_backlog()) notices_.MarkForWaiters();
  if (granter_.has_backlog()) granter_.PruneBacklog();
  context_.Finish();
  return result;
}

// Each new name of a large table would wait for memory, one after the other. This way they wait
// side by side, which saves more than reading and hashing them twice costs.
void LockDatabase::PrefetchNames(absl::string_view payload) {
  batch_.Begin(payload);
  while (const Command* const command = batch_.Next()) {
    const auto* const acquire = std::get_if<Acquire>(command);
    if (acquire != nullptr) tables_.locks.names().Prefetch(tables_.locks.Hash(acquire->name));
  }
}

void LockDatabase::CleanUp() {
  const uint64_t units = settings().cleanup_holds_max;
  Budget budget(units);
  while (!budget.is_exhausted() && tables_.NextDeadline() <= tables_.time) {
    const DeadlineOwner due = tables_.deadlines.earliest().owner;
    if (const auto* const waiter = std::get_if<WaiterSlot>(&due)) {
      budget.Spend(tables_.BulkOfEnding(*waiter));
      budget.Spend(1 + waiters_.Expire(*waiter));
      granter_.HandOver();
    } else if (const auto* const hold = std::get_if<HoldSlot>(&due)) {
      budget.Spend(tables_.BulkOfEnding(*hold));
      budget.Spend(releaser_.Expire(*hold));
      granter_.HandOver();
    } else {
      session_lifecycle_.Expire(std::get<SessionSlot>(due), &budget);
    }
  }
  context_.AddCleanedUp(units - budget.left());
  cleaned_all_ = NextDeadline() > tables_.time;
  if (!cleaned_all_) LOCKD_REACH(kCleanupBudgetExhausted);
}

// ---- Reads

std::vector<WaiterView> LockDatabase::GetQueue(absl::string_view name, size_t count_max) const {
  std::vector<WaiterView> queue;
  const LockSlot lock = tables_.locks.Find(name);
  if (lock == kNoRecord) return queue;
  const WaiterSlot conversion = tables_.locks.ConversionAt(lock);
  const WaiterSlot first = tables_.locks[lock].first_waiter;
  WaiterSlot next = conversion == kNoRecord ? first : conversion;
  while (next != kNoRecord && queue.size() < count_max) {
    const WaiterRecord& waiter = tables_.locks.waiter(next);
    next = next == conversion ? first : waiter.next;
    WaiterView& view = queue.emplace_back();
    view.session = waiter.session;
    view.owner_id = tables_.sessions[waiter.session_slot].owner_id;
    view.acquire = waiter.acquire;
    view.mode = waiter.spec.mode;
    view.permits = waiter.spec.more->permits;
    view.of = waiter.spec.more->of;
    if (waiter.queued_at != kNeverCluster) view.waiting_ms = tables_.time - waiter.queued_at;
    view.is_convert = waiter.is_conversion();
    view.is_absent = waiter.is_absent;
  }
  return queue;
}

LockView LockDatabase::GetLock(absl::string_view name, size_t holds_max) const {
  const LockSlot lock = tables_.locks.Find(name);
  const bool is_held = lock != kNoRecord && tables_.locks[lock].first_hold != kNoRecord;
  const uint64_t waiters = lock == kNoRecord ? 0 : tables_.locks[lock].waiter_count;
  LockView view =
      is_held ? HeldLockView(tables_, lock, holds_max) : FreeLockView(tables_, name, waiters);
  if (tables_.is_restore_delayed()) {
    view.restore_delay_until = tables_.wall_time + (tables_.restore_delay.until - tables_.time);
  }
  return view;
}

uint64_t LockDatabase::ListLocks(absl::string_view prefix, uint64_t cursor, size_t count_max,
                                 std::vector<LockView>* locks, const Rights* rights,
                                 size_t* scan_budget, bool only_closed) const {
  // The cursor is a slab id: a lock keeps its record, hence its place, while it is held.
  const Slab<LockRecord>& slab = tables_.locks.slab();
  const bool reads_all = rights == nullptr || rights->Allow(Verb::kRead, prefix);
  const FolderKey folder(reads_all ? prefix : "");
  size_t own_budget = kListedRecordsMax;
  if (scan_budget == nullptr) scan_budget = &own_budget;
  size_t count = 0;
  while (cursor < slab.end_index() && count < count_max && *scan_budget != 0) {
    --*scan_budget;
    const LockSlot lock(static_cast<uint32_t>(cursor));
    uint64_t next = tables_.locks.lock_folders().Skip(cursor, folder);
    if (only_closed && reads_all) next = std::max(next, tables_.locks.ever_closed().Skip(cursor));
    cursor = std::max(next, cursor + 1);
    if (next != lock.index()) continue;
    if (!slab.IsLive(lock) || !absl::StartsWith(slab[lock].name.view(), prefix)) continue;
    if (rights != nullptr && !rights->Allow(Verb::kRead, slab[lock].name.view())) continue;
    const LockRecord& record = slab[lock];
    const HoldSlot oldest = record.first_hold;
    if (only_closed && (oldest == kNoRecord || !tables_.locks.hold(oldest).is_closed())) continue;
    // Callers take a listed lock for busy, which one with only absent waiters is not.
    if (oldest == kNoRecord && tables_.locks.NextToTake(lock) == kNoRecord) continue;
    locks->push_back(oldest == kNoRecord
                         ? FreeLockView(tables_, record.name.view(), record.waiter_count)
                         : LockViewOf(tables_, tables_.locks.hold(oldest)));
    locks->back().is_delayed = locks->back().held && IsDelayed(tables_, lock, scan_budget);
    ++count;
  }
  return cursor < slab.end_index() ? cursor : 0;
}

uint64_t LockDatabase::ListHolds(absl::string_view prefix, bool is_whole_name, uint64_t cursor,
                                 size_t count_max, std::vector<LockView>* holds,
                                 const Rights& rights, size_t* scan_budget) const {
  // The cursor walks the slab and not a lock's chain, so it stays valid when holds end.
  const Slab<HoldRecord>& slab = tables_.locks.hold_slab();
  const FolderKey folder(rights.Allow(Verb::kRead, prefix) ? prefix : "");
  size_t count = 0;
  while (cursor < slab.end_index() && count < count_max && *scan_budget != 0) {
    --*scan_budget;
    const HoldSlot hold(static_cast<uint32_t>(cursor));
    const uint64_t next = tables_.locks.hold_folders().Skip(cursor, folder);
    cursor = std::max(next, cursor + 1);
    if (next != hold.index() || !slab.IsLive(hold)) continue;
    const absl::string_view name = tables_.locks[slab[hold].lock].name.view();
    const bool matches = is_whole_name ? name == prefix : absl::StartsWith(name, prefix);
    if (!matches || !rights.Allow(Verb::kRead, name)) continue;
    holds->push_back(LockViewOf(tables_, slab[hold]));
    ++count;
  }
  return cursor < slab.end_index() ? cursor : 0;
}

uint64_t LockDatabase::ListSessions(uint64_t cursor, size_t count_max,
                                    std::vector<SessionView>* sessions, size_t* scan_budget) const {
  const Slab<Session>& slab = tables_.sessions.slab();
  const uint64_t end = std::min<uint64_t>(slab.end_index(), cursor + kListedRecordsMax);
  size_t count = 0;
  for (; cursor < end && count < count_max; ++cursor) {
    if (scan_budget != nullptr && *scan_budget == 0) break;
    if (scan_budget != nullptr) --*scan_budget;
    const SessionSlot slot(static_cast<uint32_t>(cursor));
    if (!slab.IsLive(slot) || !slab[slot].IsLiveAt(tables_.time)) continue;
    const Session& session = slab[slot];
    SessionView& view = sessions->emplace_back();
    view.session = session.id;
    view.owner_id = session.owner_id;
    view.ttl_ms = session.ttl_ms;
    view.grace_ms = session.grace_ms;
    view.remaining_ms = session.effective_deadline() - tables_.time;
    view.holds = session.holds;
    view.waiters = session.waiting_names;
    view.epoch = session.epoch;
    ++count;
  }
  return cursor < slab.end_index() ? cursor : 0;
}

bool LockDatabase::SessionIsLive(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot != kNoRecord && tables_.sessions[slot].IsLiveAt(tables_.time);
}

bool LockDatabase::SessionHasEnded(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot != kNoRecord && !tables_.sessions[slot].IsLiveAt(tables_.time);
}

bool LockDatabase::HasSessionWith(absl::string_view nonce) const {
  if (nonce.size() != kNonceBytes) return false;
  const SessionSlot slot = tables_.sessions.FindByNonce(nonce);
  return slot != kNoRecord && tables_.IsLive(slot);
}

absl::string_view LockDatabase::PrincipalOf(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord) return {};
  return *tables_.sessions[slot].principal;
}

Usage LockDatabase::UsageOf(const std::string& principal) const {
  const auto account = accounts().find(principal);
  return account == accounts().end() ? Usage{} : account->second.usage;
}

QuotaLimits LockDatabase::QuotaOf(absl::string_view principal) const {
  return policy()->content->index().QuotaOf(principal.empty() ? kAnonymous : principal);
}

uint64_t LockDatabase::ValueOfLimit(LimitKind limit, absl::string_view principal) const {
  switch (limit) {
    case LimitKind::kNone:
    case LimitKind::kRestoreDelay:
      return kNoQuota;
    case LimitKind::kSessionsMax:
      return settings().sessions_max;
    case LimitKind::kLocksMax:
      return settings().locks_max;
    case LimitKind::kWaitersMax:
      return settings().waiters_max;
    case LimitKind::kLocksPerSessionMax:
      return settings().locks_per_session_max;
    case LimitKind::kWaitersPerSessionMax:
      return settings().waiters_per_session_max;
    case LimitKind::kValueBytesMax:
      return kValuesBytesMax;
    case LimitKind::kSessionsQuota:
      return QuotaOf(principal).sessions;
    case LimitKind::kLocksQuota:
      return QuotaOf(principal).locks;
    case LimitKind::kWaitersQuota:
      return QuotaOf(principal).waiters;
    case LimitKind::kValueBytesQuota:
      return QuotaOf(principal).value_bytes;
  }
  LOCKD_UNREACHABLE("limit ", static_cast<int>(limit));
}

bool LockDatabase::HasReply(SessionId session, Sequence sequence) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot != kNoRecord && tables_.sessions[slot].replies.Find(sequence) != nullptr;
}

int64_t LockDatabase::SessionGraceMs(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot != kNoRecord && tables_.sessions[slot].IsLiveAt(tables_.time)
             ? tables_.sessions[slot].grace_ms
             : 0;
}

uint64_t LockDatabase::UnitsOfEnding(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord) return 0;
  const Session& record = tables_.sessions[slot];
  const uint64_t units_max = settings().cleanup_holds_max;
  uint64_t units = record.holds + record.waits;
  if (tables_.charges_bulk()) {
    for (auto at = record.acquires.begin(); at != record.acquires.end() && units < units_max;
         ++at) {
      units += tables_.BulkOfEnding(at->second);
    }
  }
  return std::min(units, units_max);
}

uint64_t LockDatabase::UnitsOfEnding(SessionId session, Sequence acquire) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord) return 0;
  const auto found = tables_.sessions[slot].acquires.find(acquire);
  if (found == tables_.sessions[slot].acquires.end()) return 0;
  return tables_.NamesOf(found->second) + tables_.BulkOfEnding(found->second);
}

size_t LockDatabase::OutcomeCount(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot == kNoRecord ? 0 : tables_.sessions[slot].outcomes.size();
}

size_t LockDatabase::MarkCount(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord || tables_.sessions[slot].marks == nullptr) return 0;
  const Session& record = tables_.sessions[slot];
  return record.revoked().size() + std::min<size_t>(record.marks->wanted.size(), kMarkedHoldsMax);
}

Sequence LockDatabase::AcquireOf(absl::string_view name, FencingToken token) const {
  const LockSlot lock = tables_.locks.Find(name);
  const HoldSlot hold = lock == kNoRecord ? kNoRecord : tables_.locks.FindHold(lock, token);
  return hold == kNoRecord ? Sequence(0) : tables_.locks.hold(hold).acquire;
}

std::vector<Sequence> LockDatabase::OutcomesThrough(SessionId session, Sequence through) const {
  std::vector<Sequence> acquires;
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord) return acquires;
  for (const auto& [acquire, outcome] : tables_.sessions[slot].outcomes) {
    if (acquire > through || acquires.size() == kAcknowledgedAcquiresMax) break;
    acquires.push_back(acquire);
  }
  return acquires;
}

std::vector<Sequence> LockDatabase::RevokedAcquires(SessionId session) const {
  const SessionSlot slot = tables_.sessions.Find(session);
  return slot == kNoRecord ? std::vector<Sequence>() : tables_.sessions[slot].revoked();
}

std::vector<Sequence> LockDatabase::WantedAcquires(SessionId session, size_t count_max) const {
  std::vector<Sequence> acquires;
  const SessionSlot slot = tables_.sessions.Find(session);
  if (slot == kNoRecord || tables_.sessions[slot].marks == nullptr) return acquires;
  for (const Sequence acquire : tables_.sessions[slot].marks->wanted) {
    if (acquires.size() == count_max) break;
    acquires.push_back(acquire);
  }
  return acquires;
}

ClusterTime LockDatabase::NextDeadline() const {
  const ClusterTime next = tables_.NextDeadline();
  return tables_.is_restore_delayed() ? std::min(next, tables_.restore_delay.until) : next;
}

bool LockDatabase::HasBacklog() const {
  return NextDeadline() <= tables_.time || granter_.has_backlog() || notices_.has_backlog() ||
         absences_.has_backlog();
}

// ---- Snapshots, restores and checks

void LockDatabase::BeginSnapshot() {
  LOCKD_CHECK(snapshot_ == nullptr && !is_applying(), "a snapshot begins at a wrong moment");
  const ClusterRecord cluster{tables_.time,   tables_.wall_time,        last_number(),
                              cluster_id(),   feature_level(),          settings(),
                              last_node_id(), tables_.unanswered_opens, tables_.restore_delay};
  snapshot_ = std::make_unique<SnapshotWriter>(
      cluster, tables_.cluster, digest(), &tables_.sessions, &tables_.hold_ends, &tables_.locks);
  tables_.set_snapshot(snapshot_.get());
}

bool LockDatabase::NextSnapshotPiece(size_t bytes_max, std::string* piece) {
  LOCKD_CHECK(snapshot_ != nullptr, "no snapshot is in progress");
  if (!snapshot_->NextPiece(bytes_max, piece)) return false;
  CancelSnapshot();
  return true;
}

void LockDatabase::CancelSnapshot() {
  tables_.set_snapshot(nullptr);
  snapshot_.reset();
}

uint64_t LockDatabase::CountHeldLocks() const {
  const Slab<HoldRecord>& slab = tables_.locks.hold_slab();
  uint64_t count = 0;
  for (HoldSlot hold : slab.live_slots()) {
    // A lock counts at its first hold, which points back to the last.
    if (slab[slab[hold].previous].next != kNoRecord) continue;
    while (hold != kNoRecord && slab[hold].state() != HoldState::kHeld) hold = slab[hold].next;
    count += hold != kNoRecord ? 1 : 0;
  }
  return count;
}

ClusterTime LockDatabase::PrepareRefounding() {
  LOCKD_CHECK(snapshot_ == nullptr && !is_applying(), "a state is refounded at a wrong moment");
  tables_.cluster.ClearMembership();
  return session_lifecycle_.EndAllForRefounding();
}

void LockDatabase::CheckInvariants() const {
  const std::string broken = FirstBrokenInvariant(*this);
  LOCKD_CHECK(broken.empty(), broken);
}

}  // namespace lockd::state
