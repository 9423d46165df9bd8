#include "server/node/clients/requests/reads.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/policy_wire.h"
#include "protocol/view/jobs.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/history/hold_monitor.h"
#include "server/node/clients/requests/folders.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// A lock's record is its name, an owner id and some numbers; and in lists one record of a hold.
// These sizes are without its value.
constexpr size_t kLockBytesMax = kLockNameBytesMax + kOwnerIdBytesMax + 128;
constexpr size_t kHoldBytesMax = kOwnerIdBytesMax + 128;
constexpr size_t kRecordBytesMax = kLockBytesMax + kHoldBytesMax;
constexpr size_t kJobBytesMax = kOwnerIdBytesMax + 32;  // LockRecord.job
// Pages are gathered in pieces, so that one piece more always fits into the frame.
constexpr size_t kPiece = 16;
constexpr size_t kPageBytes =
    kClientFrameBytesMax - kPiece * (kRecordBytesMax + kJobBytesMax) - 1024;
constexpr size_t kPieceWithValues = 5;
constexpr size_t kPageCountDefault = 100;
constexpr size_t kPageCountMax = 1'000;
// If few records match, a page ends at one of these limits. It is then short or even empty, and the
// client continues at its cursor.
constexpr size_t kScannedPerPageMax = 16'384;
constexpr int kSessionPiecesMax = 64;
// The work for lists is counted in examined records.
constexpr size_t kListWorkPerPage = 32;
constexpr size_t kListWorkPerRecordBuilt = 20;
constexpr size_t kListWorkPerPolicySearch = 4;
constexpr size_t kMarkerBytesPerListWork = 8;
// Estimates for the TurnBudget.
constexpr uint64_t kRecordInstructions = 250;
constexpr uint64_t kQueueingInstructions = 1'500;
constexpr uint64_t kReplyInstructions = 6'000;
constexpr uint64_t kReplyByteInstructions = 40;
static_assert(kPiece * (kRecordBytesMax + kJobBytesMax) + 1024 < kClientFrameBytesMax);
static_assert(kPieceWithValues * (kRecordBytesMax + kValueBytesMax + kJobBytesMax) <=
              kPiece * (kRecordBytesMax + kJobBytesMax));
static_assert(ContendedSearch::kCountMax * kRecordBytesMax + 1024 < kClientFrameBytesMax);

// A page of holds grows by one record at a time, because each has a value.
constexpr size_t kHoldPageBytes = kClientFrameBytesMax - kRecordBytesMax - kValueBytesMax - 1024;
constexpr size_t kRecordHeaderBytes = 4;  // tag and length

// One lock: all waiters and ends that are asked for fit beside the oldest hold, whatever its value.
constexpr size_t kQueueMax = 100;
constexpr size_t kWaiterBytesMax = kOwnerIdBytesMax + 128;
constexpr size_t kEndsMax = 10;
constexpr size_t kEndBytesMax = kOwnerIdBytesMax + 128;
static_assert(kQueueMax * kWaiterBytesMax + kEndsMax * kEndBytesMax + kLockBytesMax +
                  kHoldBytesMax + kValueBytesMax + 1024 <
              kClientFrameBytesMax);

size_t PageCount(uint32_t asked) {
  return asked == 0 ? kPageCountDefault : std::min<size_t>(asked, kPageCountMax);
}

// Returns the work of examining one lock, which is higher if the policy may hide the lock.
size_t WorkPerLock(const Rights& rights, const pb::ListLocksRequest& query) {
  if (rights.Allow(Verb::kRead, query.prefix())) return 1;
  return kListWorkPerPolicySearch *
         std::clamp<size_t>(rights.searches_per_check(), 1,
                            kScannedPerPageMax / kListWorkPerPolicySearch);
}

// If `record` is a marker, adds the lock of its job. Returns the work, without that of the policy.
size_t AddJob(const state::Tables& tables, const Rights& rights, pb::LockRecord* record) {
  const size_t work = record->lock_id().size() / kMarkerBytesPerListWork;
  const std::optional<MarkerName> marker = ParseMarkerName(record->lock_id());
  if (!marker || !rights.Allow(Verb::kRead, marker->job)) return work;
  const JobLock job = JobLockOf(tables, marker->job);
  if (job.was_lost) record->mutable_job()->set_was_lost(true);
  if (job.holder) {
    record->mutable_job()->set_is_held(true);
    record->mutable_job()->set_owner_id(job.holder->owner_id);
    record->mutable_job()->set_timestamp(job.holder->timestamp);
  }
  return work + kListWorkPerRecordBuilt;
}

// What is wrong with it; empty: nothing.
std::string Fault(const Reads::Query& query) {
  if (const auto* get = std::get_if<pb::GetLockRequest>(&query)) {
    const size_t bytes = get->name().size();
    if (bytes == 0 || bytes > kLockNameBytesMax) {
      return absl::StrCat("name has ", bytes, " bytes, must be in 1..", kLockNameBytesMax);
    }
    if (get->events_max() > 0 && (get->queue_max() > 0 || get->ends_max() > 0)) {
      return "events_max cannot be combined with queue_max or ends_max";
    }
  } else if (const auto* list = std::get_if<pb::ListLocksRequest>(&query)) {
    const size_t bytes = list->prefix().size();
    if (bytes > kLockNameBytesMax) {
      return absl::StrCat("prefix has ", bytes, " bytes, must be in 0..", kLockNameBytesMax);
    }
    if (list->whole_name() && !list->each_hold()) return "whole_name requires each_hold";
    if (list->most_contended() && (list->each_hold() || list->cursor() != 0)) {
      return "most_contended cannot be combined with each_hold or a cursor";
    }
    if (list->only_closed() && (list->each_hold() || list->most_contended() || list->as_folder())) {
      return "only_closed cannot be combined with each_hold, most_contended or as_folder";
    }
    return FolderFault(*list);
  }
  return {};
}

bool IsStale(const Reads::Query& query) {
  return std::visit(
      [](const auto& request) {
        if constexpr (requires { request.stale(); }) return request.stale();
        return false;
      },
      query);
}

bool IsList(const Reads::Query& query) {
  if (const auto* get = std::get_if<pb::GetLockRequest>(&query)) return get->events_max() > 0;
  return std::holds_alternative<pb::ListLocksRequest>(query) ||
         std::holds_alternative<pb::ListSessionsRequest>(query) ||
         std::holds_alternative<pb::GetPolicyRequest>(query) ||
         std::holds_alternative<pb::GetPolicyChunkRequest>(query);
}

static_assert(kRecentEventsMax * (kOwnerIdBytesMax + 128) + 1024 < kClientFrameBytesMax);

// Returns the changes of `name` in one entry, oldest first, without names and values.
std::vector<state::LockChange> TimelineChangesIn(const ChangeHistory::Entry& entry,
                                                 absl::string_view name) {
  std::vector<state::LockChange> found;
  absl::string_view changes = entry.changes;
  for (state::LockChange change; state::NextLockChange(&changes, &change);) {
    if (change.kind == state::LockChangeKind::kValue || change.name != name) continue;
    change.name = {};
    change.value = {};
    found.push_back(change);
  }
  return found;
}

// Finds the recent events of one lock, for GetLock with `events_max`.
// Walks backwards through the changes of all locks, and sets the fields of `reply` that start with
// `events`. Returns the number of changes read, which exceeds `changes_max` by at most one entry.
size_t FindRecentEvents(const ChangeHistory& history, const pb::GetLockRequest& query,
                        size_t changes_max, pb::GetLockReply* reply) {
  const int count_max = static_cast<int>(std::min<size_t>(query.events_max(), kRecentEventsMax));
  const raft::Index through{query.events_through_index()};
  auto entry = through.is_zero() ? history.end() : history.After(through);
  size_t read = 0;
  while (entry != history.begin()) {
    --entry;
    if (read >= changes_max || reply->events_size() == count_max) {
      reply->set_events_next_index(entry->index.value());
      break;
    }
    read += entry->count;
    std::vector<state::LockChange> changes = TimelineChangesIn(*entry, query.name());
    for (; !changes.empty() && reply->events_size() < count_max; changes.pop_back()) {
      pb::LockEvent* const event = reply->add_events();
      FillEvent(entry->index, changes.back(), event);
      event->set_timestamp(entry->wall_time.value());
    }
    reply->set_events_since(entry->wall_time.value());
  }
  return read;
}

// The work of keeping a lock, in examined records.
constexpr size_t kWorkPerKeptLock = 2;

}  // namespace

size_t ContendedSearch::Step(const state::LockTable& locks, absl::string_view prefix,
                             const Rights& rights, size_t count_max, size_t work_max) {
  const auto& contended = locks.contended();
  size_t work = 0;
  for (; work < work_max && next_slot_ < contended.end_index(); ++work) {
    next_slot_ = contended.Skip(next_slot_);
    if (!contended.Has(state::LockSlot(static_cast<uint32_t>(next_slot_)))) continue;
    const state::LockRecord& lock = locks[state::LockSlot(static_cast<uint32_t>(next_slot_++))];
    if (kept_.size() == count_max && lock.waiter_count <= kept_.back().waiters) continue;
    const absl::string_view name = lock.name.view();
    if (!absl::StartsWith(name, prefix) || !rights.Allow(Verb::kRead, name)) continue;
    const auto place = std::partition_point(kept_.begin(), kept_.end(), [&](const Kept& kept) {
      return kept.waiters >= lock.waiter_count;
    });
    kept_.insert(place, {lock.waiter_count, std::string(name)});
    if (kept_.size() > count_max) kept_.pop_back();
    work += kWorkPerKeptLock;
  }
  is_done_ = next_slot_ >= contended.end_index();
  return work;
}

std::vector<state::LockView> ContendedSearch::Result(const state::LockDatabase& database,
                                                     const Rights& rights) const {
  std::vector<state::LockView> locks;
  for (const Kept& kept : kept_) {
    // The policy may have changed since the lock was visited.
    if (!rights.Allow(Verb::kRead, kept.name)) continue;
    state::LockView lock = database.GetLock(kept.name, /*holds_max=*/1);
    if (lock.waiters > 0) locks.push_back(std::move(lock));
  }
  std::sort(locks.begin(), locks.end(), [](const state::LockView& a, const state::LockView& b) {
    return std::tie(b.waiters, a.name) < std::tie(a.waiters, b.name);
  });
  // A lock that was freed and taken again during the search may have been visited twice.
  const auto is_same = [](const auto& a, const auto& b) { return a.name == b.name; };
  locks.erase(std::unique(locks.begin(), locks.end(), is_same), locks.end());
  return locks;
}

void Reads::On(const RequestRef& request, Query query) {
  Read read{.request = request, .query = std::move(query)};
  if (const std::string fault = Fault(read.query); !fault.empty()) {
    connections_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, fault);
    return;
  }
  if (IsStale(read.query)) {
    stale_.push_back(std::move(read));
    return;
  }
  if (!context_.is_serving) {
    connections_.ReplyNotServing(request);
    return;
  }
  if (waiting_.size() >= context_.options.pending_reads_max) {
    connections_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                            "too many reads are waiting; retry later",
                            context_.options.retry_after_ms);
    return;
  }
  waiting_.emplace(++last_context_, std::move(read));
  context_.raft->RequestRead(last_context_);
}

void Reads::OnReleased(const raft::ReleasedRead& released) {
  released_.push_back(released);
  OnApplied();
}

void Reads::OnApplied() {
  while (HasDecided() && context_.budget.has_room()) TakeDecided();
}

bool Reads::HasDecided() const {
  if (!waiting_.empty() && waiting_.begin()->first <= failed_through_) return true;
  if (released_.empty()) return false;
  return !released_.front().confirmed || released_.front().index <= context_.raft->applied_index();
}

void Reads::TakeDecided() {
  raft::ReleasedRead decided{};
  if (!waiting_.empty() && waiting_.begin()->first <= failed_through_) {
    decided.context = waiting_.begin()->first;
    decided.confirmed = false;
  } else {
    decided = released_.front();
    released_.pop_front();
  }
  context_.budget.Spend(kQueueingInstructions);
  auto read = waiting_.extract(decided.context);
  if (read.empty()) return;
  if (decided.confirmed) {
    AnswerOrDefer(std::move(read.mapped()), 0);
  } else {
    context_.budget.Spend(kReplyInstructions);
    connections_.ReplyNotServing(read.mapped().request);
  }
}

void Reads::EndTurn(std::optional<int64_t> age_ms) {
  for (Read& read : std::exchange(stale_, {})) {
    if (context_.is_loading) {
      connections_.ReplyNotServing(read.request);
    } else {
      AnswerOrDefer(std::move(read), age_ms.value_or(-1));
    }
  }
  // All decided reads join the queue first, so that the connections take turns.
  while (HasDecided() && context_.budget.Allows(Work::kReads)) TakeDecided();
  while (!deferred_.empty() && context_.budget.Allows(Work::kReads)) {
    const Read read = deferred_.Pop();
    if (connections_.EndIfGone(read.request)) {
      context_.budget.Spend(kQueueingInstructions);
    } else {
      AnswerAndCharge(read, IsStale(read.query) ? age_ms.value_or(-1) : 0);
    }
  }
}

void Reads::FailAll() {
  failed_through_ = last_context_;
  released_.clear();
  OnApplied();
}

void Reads::AnswerOrDefer(Read read, int64_t age_ms) {
  const ConnectionId connection = read.request.connection;
  if (deferred_.empty() && context_.budget.has_room() && !deferred_.IsPaused(connection)) {
    AnswerAndCharge(read, age_ms);
  } else if (deferred_.size() < context_.options.pending_reads_max || !deferred_.Has(connection)) {
    // Each connection has room for one read, so that other clients cannot lock it out.
    deferred_.Push(connection, std::move(read));
  } else {
    context_.budget.Spend(kReplyInstructions);
    connections_.ReplyError(read.request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                            "too many reads are waiting; retry later",
                            context_.options.retry_after_ms);
  }
}

void Reads::AnswerAndCharge(const Read& read, int64_t age_ms) {
  const size_t bytes_before = context_.outbox.ClientBytes(read.request.connection);
  Answer(read, age_ms);
  const size_t bytes = context_.outbox.ClientBytes(read.request.connection) - bytes_before;
  context_.budget.Spend(kReplyInstructions + kReplyByteInstructions * bytes +
                        kRecordInstructions * std::exchange(list_work_, 0));
}

void Reads::Answer(const Read& read, int64_t age_ms) {
  if (IsList(read.query)) list_work_ += kListWorkPerPage;
  const Need need = std::visit([](const auto& wire) { return NeedOf(wire); }, read.query);
  if (!gate_.Allows(read.request, need)) return;
  if (const auto* get = std::get_if<pb::GetLockRequest>(&read.query)) {
    if (get->events_max() > 0) {
      AnswerRecentEvents(read.request, *get, age_ms);
    } else {
      AnswerGetLock(read.request, *get, age_ms);
    }
  } else if (const auto* list = std::get_if<pb::ListLocksRequest>(&read.query)) {
    if (list->most_contended()) {
      AnswerMostContended(read, age_ms);
    } else if (list->as_folder()) {
      AnswerListFolder(read.request, *list, age_ms);
    } else if (list->each_hold()) {
      AnswerListHolds(read.request, *list, age_ms);
    } else {
      AnswerListLocks(read.request, *list, age_ms);
    }
  } else if (const auto* sessions = std::get_if<pb::ListSessionsRequest>(&read.query)) {
    AnswerListSessions(read.request, *sessions, age_ms);
  } else if (std::holds_alternative<pb::GetPolicyRequest>(read.query)) {
    AnswerGetPolicy(read.request);
  } else if (const auto* chunk = std::get_if<pb::GetPolicyChunkRequest>(&read.query)) {
    AnswerGetPolicyChunk(read.request, *chunk);
  } else {
    AnswerGetSettings(read.request);
  }
}

void Reads::AnswerGetSettings(const RequestRef& request) {
  pb::GetSettingsReply reply;
  FillStamp(context_, reply.mutable_stamp());
  FillSettings(context_.database->settings(), reply.mutable_settings());
  connections_.Reply(request, reply);
}

void Reads::AnswerGetPolicy(const RequestRef& request) {
  const state::StoredPolicy& policy = *context_.database->policy()->content;
  // Clients of 0.8.0 send this request first, and read the chunks if it is refused.
  if (!policy.fits_level_2()) {
    return connections_.ReplyError(
        request, pb::ERROR_CODE_INVALID_ARGUMENT,
        "the policy is above 32 KiB, or sets connections, requests_per_s or value_bytes; read it "
        "with get-policy-chunk");
  }
  pb::GetPolicyReply reply;
  FillStamp(context_, reply.mutable_stamp());
  FillPolicy(policy.DecodeAll(), reply.mutable_policy());
  list_work_ += reply.ByteSizeLong() / 2;
  connections_.Reply(request, reply);
}

void Reads::AnswerGetPolicyChunk(const RequestRef& request,
                                 const pb::GetPolicyChunkRequest& query) {
  const state::PolicyRecord& record = *context_.database->policy();
  pb::GetPolicyChunkReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_version(record.version);
  reply.set_chunk_count(record.content->chunks().size());
  if (query.number() < reply.chunk_count()) {
    FillPolicy(record.content->DecodeChunk(query.number()), reply.mutable_chunk());
  }
  list_work_ += reply.ByteSizeLong() / 2;
  connections_.Reply(request, reply);
}

void Reads::AnswerGetLock(const RequestRef& request, const pb::GetLockRequest& query,
                          int64_t age_ms) {
  pb::GetLockReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  if (query.queue_max() > 0) {
    const size_t count_max = std::min<size_t>(query.queue_max(), kQueueMax);
    for (const state::WaiterView& view : context_.database->GetQueue(query.name(), count_max)) {
      FillWaiter(view, reply.add_queue());
    }
  }
  if (query.ends_max() > 0) {
    list_work_ +=
        last_ends_.Find(query.name(), std::min<size_t>(query.ends_max(), kEndsMax), &reply);
  }
  // The holds get what the rest leaves of the frame.
  const size_t others = kFrameHeaderBytes + reply.ByteSizeLong() + kLockBytesMax;
  FillLock(context_.database->GetLock(query.name()), kClientFrameBytesMax - others,
           reply.mutable_lock());
  connections_.Reply(request, reply);
}

void Reads::AnswerListLocks(const RequestRef& request, const pb::ListLocksRequest& query,
                            int64_t age_ms) {
  pb::ListLocksReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  const size_t count_max = PageCount(query.count_max());
  uint64_t cursor = query.cursor();
  size_t count = 0;
  const Rights& rights = connections_.CallerOf(request.connection).rights();
  const size_t work_per_lock = WorkPerLock(rights, query);
  size_t scan_budget = kScannedPerPageMax / work_per_lock;
  size_t job_work = 0;
  size_t bytes = 0;
  do {
    std::vector<state::LockView> piece;
    cursor = context_.database->ListLocks(
        query.prefix(), cursor, std::min(kPieceWithValues, count_max - count), &piece,
        work_per_lock == 1 ? nullptr : &rights, &scan_budget, query.only_closed());
    for (const state::LockView& view : piece) {
      pb::LockRecord* const record = reply.add_locks();
      FillListedLock(view, record);
      if (!view.value.empty()) record->mutable_holds(0)->set_value(view.value);
      if (view.is_delayed) {
        job_work += AddJob(context_.database->tables(), rights, record) +
                    kListWorkPerPolicySearch * rights.searches_per_check();
      }
      bytes += kRecordHeaderBytes + record->ByteSizeLong();
    }
    count += piece.size();
  } while (cursor != 0 && count < count_max && scan_budget > 0 && job_work < kScannedPerPageMax &&
           bytes < kPageBytes);
  list_work_ += job_work;
  list_work_ += kScannedPerPageMax - scan_budget * work_per_lock + count * kListWorkPerRecordBuilt;
  reply.set_is_filtered(!rights.Allow(Verb::kRead, query.prefix()));
  reply.set_next_cursor(cursor);
  connections_.Reply(request, reply);
}

void Reads::AnswerListHolds(const RequestRef& request, const pb::ListLocksRequest& query,
                            int64_t age_ms) {
  pb::ListLocksReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  const size_t count_max = PageCount(query.count_max());
  uint64_t cursor = query.cursor();
  size_t count = 0;
  size_t bytes = 0;
  const Rights& rights = connections_.CallerOf(request.connection).rights();
  const size_t work_per_lock = WorkPerLock(rights, query);
  size_t scan_budget = kScannedPerPageMax / work_per_lock;
  std::vector<state::LockView> next;
  do {
    next.clear();
    cursor = context_.database->ListHolds(query.prefix(), query.whole_name(), cursor, 1, &next,
                                          rights, &scan_budget);
    if (next.empty()) break;
    pb::LockRecord* const record = reply.add_locks();
    FillLock(next.front(), kHoldBytesMax + kValueBytesMax, record);
    bytes += kRecordHeaderBytes + record->ByteSizeLong();
    ++count;
  } while (cursor != 0 && count < count_max && bytes < kHoldPageBytes);
  list_work_ += kScannedPerPageMax - scan_budget * work_per_lock + count * kListWorkPerRecordBuilt;
  reply.set_is_filtered(!rights.Allow(Verb::kRead, query.prefix()));
  reply.set_next_cursor(cursor);
  connections_.Reply(request, reply);
}

void Reads::AnswerMostContended(Read read, int64_t age_ms) {
  const auto& query = std::get<pb::ListLocksRequest>(read.query);
  const ConnectionId connection = read.request.connection;
  const Rights& rights = connections_.CallerOf(connection).rights();
  if (std::exchange(read.snapshots_received, snapshots_received_) != snapshots_received_) {
    read.search = {};
  }
  const size_t count_max = std::min(PageCount(query.count_max()), ContendedSearch::kCountMax);
  const size_t work_per_lock = WorkPerLock(rights, query);
  list_work_ += work_per_lock * read.search.Step(context_.database->locks(), query.prefix(), rights,
                                                 count_max, kScannedPerPageMax / work_per_lock);
  if (!read.search.is_done()) {
    deferred_.Push(connection, std::move(read));
    return;
  }
  pb::ListLocksReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  reply.set_is_filtered(!rights.Allow(Verb::kRead, query.prefix()));
  for (const state::LockView& view : read.search.Result(*context_.database, rights)) {
    FillListedLock(view, reply.add_locks());
    list_work_ += kListWorkPerRecordBuilt;
  }
  connections_.Reply(read.request, reply);
}

void Reads::AnswerRecentEvents(const RequestRef& request, const pb::GetLockRequest& query,
                               int64_t age_ms) {
  pb::GetLockReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  list_work_ += FindRecentEvents(last_ends_.history(), query, kScannedPerPageMax, &reply);
  list_work_ += static_cast<size_t>(reply.events_size()) * kListWorkPerRecordBuilt;
  connections_.Reply(request, reply);
}

void Reads::AnswerListFolder(const RequestRef& request, const pb::ListLocksRequest& query,
                             int64_t age_ms) {
  pb::ListLocksReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  const Rights& rights = connections_.CallerOf(request.connection).rights();
  const size_t work_per_lock = WorkPerLock(rights, query);
  list_work_ += work_per_lock * ListFolder(*context_.database, query, rights,
                                           kScannedPerPageMax / work_per_lock, &reply);
  connections_.Reply(request, reply);
}

void Reads::AnswerListSessions(const RequestRef& request, const pb::ListSessionsRequest& query,
                               int64_t age_ms) {
  pb::ListSessionsReply reply;
  const Caller& caller = connections_.CallerOf(request.connection);
  const bool sees_all = caller.rights().Allow(Verb::kRead);
  const auto is_anothers = [&](const state::SessionView& view) {
    return caller.principal().empty() ||
           context_.database->PrincipalOf(view.session) != caller.principal();
  };
  FillStamp(context_, reply.mutable_stamp());
  reply.set_age_ms(age_ms);
  const size_t count_max = PageCount(query.count_max());
  uint64_t cursor = query.cursor();
  size_t count = 0;
  int pieces = 0;
  size_t scan_budget = kScannedPerPageMax;
  do {
    std::vector<state::SessionView> piece;
    cursor = context_.database->ListSessions(cursor, std::min(kPiece, count_max - count), &piece,
                                             &scan_budget);
    list_work_ += piece.size() * kListWorkPerRecordBuilt;
    if (!sees_all) std::erase_if(piece, is_anothers);
    for (const state::SessionView& view : piece) {
      pb::SessionRecord* const record = reply.add_sessions();
      FillSession(view, record);
      connections_.DescribeSession(caller, record);
    }
    count += piece.size();
  } while (cursor != 0 && count < count_max && scan_budget > 0 && ++pieces < kSessionPiecesMax &&
           reply.ByteSizeLong() < kPageBytes);
  list_work_ += kScannedPerPageMax - scan_budget;
  reply.set_is_filtered(!sees_all);
  reply.set_next_cursor(cursor);
  connections_.Reply(request, reply);
}

}  // namespace lockd::node
