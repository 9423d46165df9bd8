#include "server/node/history/hold_monitor.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/match.h"

namespace lockd::node {
namespace {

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

}  // namespace

HoldMonitor::HoldMonitor(std::vector<std::string> prefixes, raft::Index replayed_through)
    : replayed_through_(replayed_through), groups_(1) {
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

size_t HoldMonitor::Scan(LocalTime now, const state::LockTable& locks) {
  if (now < next_step_at_) return 0;
  const uint32_t end = locks.hold_slab().end_index();
  size_t examined = 0;
  for (; examined < kHoldsPerStep && next_slot_ < end; ++examined) {
    Examine(locks, state::HoldSlot(next_slot_));
    next_slot_ = locks.hold_slab().NextLive(next_slot_ + 1, end);
  }
  next_step_at_ = AddMs(now, next_slot_ < end ? kStepPauseMs : kPassPauseMs);
  if (next_slot_ < end) return examined;
  next_slot_ = 0;
  for (Group& group : groups_) {
    group.oldest.swap(group.candidates);
    group.candidates.clear();
  }
  return examined;
}

void HoldMonitor::Examine(const state::LockTable& locks, state::HoldSlot slot) {
  const state::HoldRecord* const hold = GrantedHoldAt(locks, slot);
  if (hold == nullptr) return;
  const FencingToken token = hold->first_token();
  std::vector<Kept>& kept = groups_[GroupOf(locks[hold->lock].name.view())].candidates;
  if (kept.size() == kHoldsKept) {
    if (kept.back().first_token <= token) return;
    kept.pop_back();
  }
  const auto is_older = [token](const Kept& other) { return other.first_token <= token; };
  kept.insert(std::partition_point(kept.begin(), kept.end(), is_older), {token, slot});
}

void HoldMonitor::OnStateReplaced() {
  next_slot_ = 0;
  for (Group& group : groups_) {
    group.oldest.clear();
    group.candidates.clear();
  }
}

void HoldMonitor::Report(const state::Tables& tables, const Rights& rights,
                         Diagnostics* diagnostics) const {
  struct Readable {
    const state::HoldRecord* hold;
    bool is_first_of_prefix;
  };
  std::vector<Readable> readable;
  for (const Group& group : groups_) {
    uint64_t& oldest_ms = diagnostics->prefixes.emplace_back(group.metrics).oldest_hold_ms;
    bool is_first = true;
    for (const Kept& kept : group.oldest) {
      const state::HoldRecord* const hold = GrantedHoldAt(tables.locks, kept.slot);
      if (hold == nullptr || hold->first_token() != kept.first_token) continue;
      oldest_ms = std::max(oldest_ms, static_cast<uint64_t>(tables.time - hold->granted_at));
      if (!rights.Allow(Verb::kRead, tables.locks[hold->lock].name.view())) continue;
      readable.push_back({hold, std::exchange(is_first, false)});
    }
  }
  std::sort(readable.begin(), readable.end(), [](const Readable& a, const Readable& b) {
    return a.hold->first_token() < b.hold->first_token();
  });
  for (const Readable& each : readable) {
    if (diagnostics->longest_holds.size() < kHoldsKept || each.is_first_of_prefix) {
      diagnostics->longest_holds.push_back(LongHoldOf(tables, *each.hold));
    }
  }
}

}  // namespace lockd::node
