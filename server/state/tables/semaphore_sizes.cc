#include "server/state/tables/semaphore_sizes.h"

namespace lockd::state {

void SemaphoreSizes::Count(LockSlot lock, SessionId session, uint64_t size, int64_t holds) {
  const uint64_t before = SmallestOf(lock, session);
  const auto counted = holds_.try_emplace({lock, session, size}, 0).first;
  counted->second += holds;
  if (counted->second == 0) holds_.erase(counted);
  const uint64_t after = SmallestOf(lock, session);
  if (after == before) return;
  if (after != kNone) smallest_.emplace(lock, after, session);
  if (before != kNone) smallest_.erase({lock, before, session});
}

uint64_t SemaphoreSizes::SmallestOf(LockSlot lock, SessionId session) const {
  const auto first = holds_.lower_bound({lock, session, 0});
  if (first == holds_.end()) return kNone;
  const auto [its_lock, its_session, size] = first->first;
  return its_lock == lock && its_session == session ? size : kNone;
}

uint64_t SemaphoreSizes::SmallestOfOthers(LockSlot lock, SessionId session) const {
  for (auto next = smallest_.lower_bound({lock, 0, SessionId()}); next != smallest_.end(); ++next) {
    const auto [its_lock, size, its_session] = *next;
    if (its_lock != lock) break;
    if (its_session != session) return size;
  }
  return kNone;
}

}  // namespace lockd::state
