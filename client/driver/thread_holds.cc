#include "client/driver/thread_holds.h"

#include <iterator>

#include <lockd/boot_clock.h>
#include <lockd/lock_mode.h>

namespace lockd::internal {

void ThreadHolds::Add(const std::shared_ptr<HoldState>& hold) {
  const MutexLock guard(&mutex_);
  if (holds_.size() >= prune_at_size_) {
    std::erase_if(holds_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_size_ = 2 * holds_.size();
  }
  hold->ForEachName([&](const std::string& name)
                        ABSL_NO_THREAD_SAFETY_ANALYSIS { holds_.emplace(name, hold); });
}

const Claim* ThreadHolds::FindConflict(uint64_t thread, const std::vector<Claim>& wanted,
                                       const HoldState* ignored) {
  if (process_.IsInherited()) return nullptr;
  const MutexLock guard(&mutex_);
  for (const Claim& claim : wanted) {
    const LockMode mode = claim.permits != 0 ? LockMode::kPermits : claim.mode;
    for (auto [entry, last] = holds_.equal_range(claim.name); entry != last;) {
      const std::shared_ptr<HoldState> hold = entry->second.lock();
      entry = hold == nullptr ? holds_.erase(entry) : std::next(entry);
      if (hold == nullptr || hold.get() == ignored || hold->thread != thread) continue;
      if (hold->IsHeld(BootClock::Read()) && !AreCompatible(hold->ModeOf(claim.name), mode))
        return &claim;
    }
  }
  return nullptr;
}

}  // namespace lockd::internal
