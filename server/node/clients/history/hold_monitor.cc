#include "server/node/clients/history/hold_monitor.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/match.h"

namespace lockd::node {
namespace {

// The work for jobs, counted in ordinary holds.
constexpr size_t kMarkerWork = 3;
constexpr size_t kParsedBytesPerWork = 8;
constexpr size_t kHashedBytesPerWork = 128;
// A report lists fewer jobs for a visitor whose rights take many searches to check.
constexpr size_t kJobPolicySearchesMax = 8'192;

// Returns null if the slot is free, or its name is only reserved or delayed.
const state::HoldRecord* GrantedHoldAt(const state::LockTable& locks, state::HoldSlot slot) {
  if (!locks.hold_slab().Contains(slot)) return nullptr;
  const state::HoldRecord& hold = locks.hold(slot);
  return hold.state() == state::HoldState::kHeld ? &hold : nullptr;
}

LongHold LongHoldOf(const state::Tables& tables, const state::HoldRecord& hold) {
  const state::LockRecord& lock = tables.locks[hold.lock];
  return {.name = std::string(lock.name.view()),
          .session = hold.session,
          .owner_id = tables.sessions[hold.session_slot].owner_id,
          .granted_wall = hold.granted_wall,
          .waiters = lock.waiter_count};
}

// Returns the work of JobLockOf and of the table of jobs.
size_t WorkOfJob(absl::string_view name) {
  return 2 * kMarkerWork + 2 * name.size() / kHashedBytesPerWork;
}

}  // namespace

JobLock JobLockOf(const state::Tables& tables, absl::string_view name) {
  // After an eviction, every name without a record has an unknown end. That is no sign of a run.
  JobLock job{.holder = std::nullopt, .was_lost = tables.LastEndOf(name).number != 0};
  const state::LockSlot lock = tables.locks.Find(name);
  if (lock == state::kNoRecord || tables.locks[lock].first_hold == state::kNoRecord) return job;
  const state::HoldRecord* const hold = GrantedHoldAt(tables.locks, tables.locks[lock].first_hold);
  if (hold != nullptr && !tables.IsRestored(*hold)) {
    job.holder = {tables.sessions[hold->session_slot].owner_id, hold->granted_wall.value()};
  }
  return job;
}

HoldMonitor::HoldMonitor(std::vector<std::string> prefixes, std::vector<std::string> expected_jobs,
                         raft::Index replayed_through)
    : replayed_through_(replayed_through), expected_jobs_(std::move(expected_jobs)), groups_(1) {
  std::sort(prefixes.begin(), prefixes.end());
  for (std::string& prefix : prefixes) {
    if (prefix == groups_.back().metrics.prefix) continue;
    Group group;
    group.parent = GroupOf(prefix);
    group.metrics.prefix = std::move(prefix);
    groups_.push_back(std::move(group));
  }
}

// Every prefix that matches `name` also matches the last prefix that does not sort after `name`.
size_t HoldMonitor::GroupOf(absl::string_view name) const {
  const auto after =
      std::partition_point(groups_.begin() + 1, groups_.end(),
                           [name](const Group& group) { return group.metrics.prefix <= name; });
  size_t at = static_cast<size_t>(after - groups_.begin()) - 1;
  const absl::string_view last = groups_[at].metrics.prefix;
  if (absl::StartsWith(name, last)) return at;
  const auto common =
      std::mismatch(name.begin(), name.end(), last.begin(), last.end()).first - name.begin();
  while (std::ssize(groups_[at].metrics.prefix) > common) at = groups_[at].parent;
  return at;
}

void HoldMonitor::OnChange(raft::Index index, const state::LockChange& change) {
  if (change.duration_ms == state::LockChange::kNoDuration || index <= replayed_through_) return;
  PrefixMetrics& metrics = groups_[GroupOf(change.name)].metrics;
  const bool ends_hold = change.kind == state::LockChangeKind::kReleased ||
                         change.kind == state::LockChangeKind::kEnded;
  (ends_hold ? metrics.holds : metrics.waits).Record(change.duration_ms);
}

size_t HoldMonitor::Scan(LocalTime now, const state::Tables& tables) {
  if (now < next_step_at_) return 0;
  const state::LockTable& locks = tables.locks;
  const uint32_t end = locks.hold_slab().end_index();
  size_t work = 0;
  if (next_jobs_ == nullptr) work = StartPass(tables);
  for (; work < kHoldsPerStep && next_slot_ < end; ++work) {
    const state::HoldSlot slot(next_slot_);
    next_slot_ = locks.hold_slab().NextLive(next_slot_ + 1, end);
    if (!locks.hold_slab().Contains(slot)) continue;
    const state::HoldRecord& hold = locks.hold(slot);
    const absl::string_view name = locks[hold.lock].name.view();
    if (locks[hold.lock].first_hold == slot) CountLock(tables, locks[hold.lock]);
    if (hold.is_closed()) work += ExamineDelayed(name, hold, tables);
    if (hold.is_closed() || tables.IsRestored(hold)) {
      ++next_delayed_locks_;
    } else if (hold.state() == state::HoldState::kHeld) {
      work += ExamineHeld(name, hold, slot);
    }
  }
  next_step_at_ = AddMs(now, next_slot_ < end ? kStepPauseMs : kPassPauseMs);
  if (next_slot_ < end) return work;
  for (Group& group : groups_) {
    group.oldest.swap(group.candidates);
    group.metrics.held_locks = group.next_held_locks;
    group.metrics.waiters = group.next_waiters;
  }
  if (jobs_ != nullptr) work += jobs_->jobs().size();  // for freeing them
  jobs_ = std::move(next_jobs_);
  delayed_locks_ = next_delayed_locks_;
  return work;
}

size_t HoldMonitor::StartPass(const state::Tables& tables) {
  next_slot_ = 0;
  next_delayed_locks_ = 0;
  for (Group& group : groups_) {
    for (std::vector<Kept>& kept : group.candidates) kept.clear();
    group.next_held_locks = group.next_waiters = 0;
  }
  next_jobs_ = std::make_unique<JobTable>(kJobsKept);
  size_t work = 0;
  for (const std::string& name : expected_jobs_) {
    next_jobs_->Expect(name, JobLockOf(tables, name));
    work += WorkOfJob(name);
  }
  return work;
}

// Of several holds, the oldest may be delayed, and the newest only reserved.
void HoldMonitor::CountLock(const state::Tables& tables, const state::LockRecord& lock) {
  const auto is_in_use = [&tables](const state::HoldRecord& hold) {
    return hold.state() == state::HoldState::kHeld && !tables.IsRestored(hold);
  };
  const state::HoldRecord& oldest = tables.locks.hold(lock.first_hold);
  Group& group = groups_[GroupOf(lock.name.view())];
  if (is_in_use(oldest) || is_in_use(tables.locks.hold(oldest.previous))) ++group.next_held_locks;
  group.next_waiters += lock.waiter_count;
}

size_t HoldMonitor::ExamineHeld(absl::string_view name, const state::HoldRecord& hold,
                                state::HoldSlot slot) {
  const bool has_jobs = jobs_ != nullptr && !jobs_->jobs().empty();
  Kind kind = hold.spec.more && !hold.spec.more->value.empty() ? kWithValue : kWithoutValue;
  if (has_jobs && jobs_->Has(name)) kind = kOfJob;
  const FencingToken token = hold.first_token();
  std::vector<Kept>& kept = groups_[GroupOf(name)].candidates[kind];
  if (kept.size() == kHoldsKept && token < kept.back().first_token) kept.pop_back();
  if (kept.size() < kHoldsKept) {
    const auto is_older = [token](const Kept& other) { return other.first_token <= token; };
    kept.insert(std::partition_point(kept.begin(), kept.end(), is_older), {token, slot});
  }
  return has_jobs ? name.size() / kHashedBytesPerWork : 0;
}

size_t HoldMonitor::ExamineDelayed(absl::string_view name, const state::HoldRecord& hold,
                                   const state::Tables& tables) {
  if (hold.spec.mode != LockMode::kExclusive) return 0;
  const size_t work = name.size() / kParsedBytesPerWork;
  const std::optional<MarkerName> marker = ParseMarkerName(name);
  if (!marker || tables.IsLockDelay(hold)) return work;
  const WallTime expires = tables.wall_time + (hold.deadline() - tables.time);
  next_jobs_->Add(*marker,
                  {hold.token, hold.granted_wall.value(), expires.value(), tables.OwnerOf(hold)},
                  JobLockOf(tables, marker->job));
  return work + WorkOfJob(marker->job);
}

void HoldMonitor::OnStateReplaced() {
  next_jobs_.reset();
  for (Group& group : groups_) group.oldest = {};
}

void HoldMonitor::Report(const state::Tables& tables, const Rights& rights,
                         Diagnostics* diagnostics) const {
  struct Readable {
    const state::HoldRecord* hold;
    size_t group;
    size_t kind;
  };
  diagnostics->delayed_locks = delayed_locks_;
  std::vector<Readable> readable;
  for (size_t group = 0; group < groups_.size(); ++group) {
    uint64_t& oldest_ms = diagnostics->prefixes.emplace_back(groups_[group].metrics).oldest_hold_ms;
    for (size_t kind = 0; kind < kKinds; ++kind) {
      for (const Kept& kept : groups_[group].oldest[kind]) {
        const state::HoldRecord* const hold = GrantedHoldAt(tables.locks, kept.slot);
        if (hold == nullptr || hold->first_token() != kept.first_token) continue;
        oldest_ms = std::max(oldest_ms, static_cast<uint64_t>(tables.time - hold->granted_at));
        if (!rights.Allow(Verb::kRead, tables.locks[hold->lock].name.view())) continue;
        readable.push_back({hold, group, kind});
      }
    }
  }
  std::sort(readable.begin(), readable.end(), [](const Readable& a, const Readable& b) {
    return a.hold->first_token() < b.hold->first_token();
  });
  std::array<size_t, kKinds> older_of_kind{};
  std::vector<size_t> older_of_group(groups_.size());
  for (const Readable& each : readable) {
    const bool is_first_of_group = older_of_group[each.group]++ == 0;
    if (older_of_kind[each.kind]++ < kHoldsKept || is_first_of_group) {
      diagnostics->longest_holds.push_back(LongHoldOf(tables, *each.hold));
    }
  }
}

JobReport HoldMonitor::ReportJobs(const Rights& rights, WallTime now) const {
  JobReport report{.all = jobs_, .readable = {}, .now = now};
  if (jobs_ == nullptr || !rights.AllowSome(Verb::kRead)) return report;
  report.is_complete = jobs_->is_complete();
  const bool reads_all = rights.Allow(Verb::kRead);
  size_t searches = 0;
  std::string folder;
  for (const ScheduledJob& job : jobs_->jobs()) {
    if (!reads_all) {
      searches += rights.searches_per_check();
      if (searches > kJobPolicySearchesMax) {
        report.is_complete = false;
        break;
      }
      // The right to read this folder covers all markers of the job, but not its lock.
      if (!rights.Allow(Verb::kRead, folder.assign(job.name).append("/"))) continue;
      searches += rights.searches_per_check();
      if (!rights.Allow(Verb::kRead, job.name)) {
        report.markers_readable.push_back(&job);
        continue;
      }
    }
    report.readable.push_back(&job);
  }
  return report;
}

}  // namespace lockd::node
