#include "server/node/clients/requests/contended_search.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"

namespace lockd::node {
namespace {

// Skipping so many locks without waiters costs about as much as examining one record.
constexpr uint64_t kSkippedPerRecord = 4'096;
// The work of keeping a lock, in examined records.
constexpr size_t kWorkPerKeptLock = 2;

}  // namespace

size_t ContendedSearch::Step(const state::LockTable& locks, absl::string_view prefix,
                             const Rights& rights, size_t count_max, size_t work_max) {
  const auto& contended = locks.contended();
  size_t work = 0;
  for (; work < work_max && next_slot_ < contended.end_index(); ++work) {
    const uint64_t end = std::min(next_slot_ + kSkippedPerRecord, contended.end_index());
    next_slot_ = contended.Next(next_slot_, end);
    if (next_slot_ == end) continue;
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

}  // namespace lockd::node
