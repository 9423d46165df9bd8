#include "server/state/apply/deadlocks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

template <typename Visit>
void ForEachNamed(const WaiterRecord& waiter, const Visit& visit) {
  if (!waiter.spec.more) return;
  const HoldExtras& more = *waiter.spec.more;
  const std::vector<AcquireName>& named = more.waited_for_by;
  for (const AcquireName& hold : named) visit(hold);
  if (more.converts.is_zero()) return;
  const AcquireName converted{waiter.session, more.converts};
  if (!std::binary_search(named.begin(), named.end(), converted)) visit(converted);
}

// Returns true if a request in mode `wanted` has to wait for a hold in mode `held`. Holds of
// permits never count: any holder may free a permit, so a request does not depend on a particular
// holder.
bool IsWaitedFor(LockMode held, LockMode wanted) {
  return held != LockMode::kPermits && (ConflictingHolds(wanted) & BitOf(held)) != 0;
}

// A breadth-first search, so the first cycle that it finds is the shortest.
class Search {
 public:
  Search(const LockTable& locks, const SessionTable& sessions, const Dependences& dependences,
         WaiterSlot start, uint64_t looks)
      : locks_(locks), sessions_(sessions), dependences_(dependences), looks_left_(looks) {
    reached_.push_back({start, 0});
  }

  std::vector<CycleStep> Run() {
    for (size_t at = 0; at < reached_.size(); ++at) {
      if (LeadsBack(at)) return StepsTo(at);
      if (looks_left_ == 0) break;
    }
    return {};
  }
  [[nodiscard]] uint64_t looks_left() const { return looks_left_; }

 private:
  struct Reached {
    WaiterSlot waiter;
    size_t from;  // an index of `reached_`
  };

  bool Look() {
    if (looks_left_ == 0) return false;
    --looks_left_;
    return true;
  }

  // Visits everything that request `at` waits for. Returns true if that includes the start request.
  bool LeadsBack(size_t at) {
    at_ = at;
    is_back_ = false;
    const WaiterRecord& waiter = locks_.waiter(reached_[at].waiter);
    const LockMode mode = waiter.spec.mode;
    for (HoldSlot id = locks_[waiter.lock].first_hold; id != kNoRecord && !is_back_;
         id = locks_.hold(id).next) {
      if (!Look()) return false;
      if (IsWaitedFor(locks_.hold(id).spec.mode, mode)) GoOnThrough(waiter, locks_.hold(id));
    }
    const bool all_exclude_each_other = locks_.ConversionAt(waiter.lock) == kNoRecord &&
                                        WaitingModes(waiter.lock) == BitOf(LockMode::kExclusive);
    if (!all_exclude_each_other) GoToEarlierOnes(reached_[at].waiter);
    return is_back_;
  }

  // Returns the modes of the current waiters as a bit set. The result must not depend on whether
  // the lock has ModeCounts. Replicas can differ in that, because a node that loaded a snapshot has
  // not seen the past requests that created them.
  [[nodiscard]] uint32_t WaitingModes(LockSlot lock) const {
    const LockRecord& record = locks_[lock];
    if (record.modes == kNoRecord) return BitOf(LockMode::kExclusive);
    uint32_t modes = 0;
    const ModeCounts& counts = locks_.mode_slab()[record.modes];
    for (size_t mode = 0; mode < kLockModeEnd; ++mode) {
      const bool waits = counts.first_waiter[mode] != kNoRecord || counts.absent_waiters[mode] > 0;
      modes |= uint32_t{waits} << mode;
    }
    return modes;
  }

  // Visits the lock's waiting conversion if it conflicts, and the nearest earlier waiter of each
  // conflicting mode. One waiter per mode is enough, because it waits for everything that those
  // ahead of it in the same mode wait for. If all waiters are exclusive and no conversion waits,
  // the caller skips this step.
  void GoToEarlierOnes(WaiterSlot waiter) {
    const WaiterRecord& record = locks_.waiter(waiter);
    if (record.is_conversion()) return;  // a conversion is ahead of all waiters
    const WaiterSlot conversion = locks_.ConversionAt(record.lock);
    if (conversion != kNoRecord &&
        IsWaitedFor(locks_.waiter(conversion).spec.mode, record.spec.mode)) {
      GoTo(conversion);
    }
    uint32_t modes =
        ConflictingHolds(record.spec.mode) & ~BitOf(LockMode::kPermits) & WaitingModes(record.lock);
    const WaiterSlot first = locks_[record.lock].first_waiter;
    for (WaiterSlot id = waiter; id != first && modes != 0 && !is_back_;) {
      id = locks_.waiter(id).previous;
      if (!Look()) return;
      const uint32_t mode = BitOf(locks_.waiter(id).spec.mode);
      // The start request is ahead of others only if it has just stopped blocking them.
      if ((modes & mode) == 0 || id == reached_.front().waiter) continue;
      modes &= ~mode;
      GoTo(id);
    }
  }

  void GoOnThrough(const WaiterRecord& waiter, const HoldRecord& hold) {
    switch (hold.state()) {
      case HoldState::kClosed:
        return;  // the delay ends by itself
      case HoldState::kReserved: {
        const auto& acquires = sessions_[hold.session_slot].acquires;
        const auto owner = acquires.find(hold.acquire);
        if (owner != acquires.end() && owner->second.is_waiting()) GoTo(owner->second.waiter());
        return;
      }
      case HoldState::kHeld:
        break;
    }
    // In a multi-name hold, the record of the last name has the request's options.
    const HoldSlot last =
        hold.is_part() ? sessions_.FindHold(hold.session_slot, hold.acquire) : kNoRecord;
    const HoldRecord& whole = last == kNoRecord ? hold : locks_.hold(last);
    if (whole.spec.more && whole.spec.more->wants_notice) return;  // released on demand
    const AcquireName name{hold.session, hold.acquire};
    if (waiter.session == name.session && waiter.spec.more->converts == name.acquire) return;
    dependences_.ForEach(name, [this](WaiterSlot id) {
      GoTo(id);
      return !is_back_ && looks_left_ > 0;
    });
  }

  void GoTo(WaiterSlot waiter) {
    if (waiter == reached_.front().waiter) is_back_ = true;
    if (is_back_ || !Look() || !seen_.insert(waiter).second) return;
    reached_.push_back({waiter, at_});
  }

  std::vector<CycleStep> StepsTo(size_t at) {
    std::vector<CycleStep> steps;
    for (;; at = reached_[at].from) {
      const WaiterRecord& waiter = locks_.waiter(reached_[at].waiter);
      steps.push_back({waiter.session, sessions_[waiter.session_slot].owner_id,
                       std::string(locks_[waiter.lock].name.view())});
      if (at == 0) break;
    }
    std::reverse(steps.begin(), steps.end());
    return steps;
  }

  const LockTable& locks_;
  const SessionTable& sessions_;
  const Dependences& dependences_;
  uint64_t looks_left_;
  std::vector<Reached> reached_;
  absl::flat_hash_set<WaiterSlot> seen_;  // never iterated, so its order does not matter
  size_t at_ = 0;
  bool is_back_ = false;
};

}  // namespace

void Dependences::Add(const WaiterRecord& waiter, WaiterSlot id) {
  ForEachNamed(waiter, [&](const AcquireName& hold) { all_.emplace(hold, waiter.position, id); });
}

void Dependences::Remove(const WaiterRecord& waiter, WaiterSlot id) {
  ForEachNamed(waiter, [&](const AcquireName& hold) { all_.erase({hold, waiter.position, id}); });
}

size_t DependencesOf(const WaiterRecord& waiter) {
  size_t count = 0;
  ForEachNamed(waiter, [&count](const AcquireName&) { ++count; });
  return count;
}

std::vector<CycleStep> FindCycle(const LockTable& locks, const SessionTable& sessions,
                                 const Dependences& dependences, WaiterSlot waiter,
                                 Budget* budget) {
  const uint64_t looks = std::min(budget->left(), kCycleLooksMax);
  Search search(locks, sessions, dependences, waiter, looks);
  std::vector<CycleStep> cycle = search.Run();
  budget->Spend(looks - search.looks_left());
  return cycle;
}

}  // namespace lockd::state
