#include "protocol/view/blockers.h"

#include <algorithm>

namespace lockd {
namespace {

// Removes the hold that the request converts. The record does not identify that hold, so this
// function assumes that it is the first one in `holders` that belongs to `session`.
void RemoveOwnHold(SessionId session, std::vector<const HoldRecord*>* holders) {
  const auto own = std::find_if(holders->begin(), holders->end(), [session](const auto* holder) {
    return holder->session_id == session;
  });
  if (own != holders->end()) holders->erase(own);
}

}  // namespace

uint64_t SizeFor(const LockRecord& lock, const Wanted& wanted) {
  uint64_t size = wanted.of;
  for (const HoldRecord& holder : lock.holders) {
    if (holder.of != 0 && holder.session_id != wanted.session) size = std::min(size, holder.of);
  }
  return size;
}

std::vector<const HoldRecord*> BlockingHolders(const LockRecord& lock, const Wanted& wanted) {
  uint64_t permits = wanted.permits;
  for (const HoldRecord& holder : lock.holders) permits += holder.permits;
  const bool has_permits = wanted.mode != LockMode::kPermits || permits <= SizeFor(lock, wanted);
  std::vector<const HoldRecord*> found;
  for (const HoldRecord& holder : lock.holders) {
    if (!has_permits || !AreCompatible(holder.mode, wanted.mode)) found.push_back(&holder);
  }
  return found;
}

Blocker BlockerOf(const LockRecord& lock, size_t place) {
  const WaiterRecord& waiter = lock.queue.at(place);
  std::vector<const HoldRecord*> holders =
      BlockingHolders(lock, {waiter.mode, waiter.permits, waiter.of, waiter.session_id});
  if (waiter.is_convert) RemoveOwnHold(waiter.session_id, &holders);
  if (!holders.empty()) return {.holder = holders.front()};
  for (size_t i = 0; i < place; ++i) {
    const WaiterRecord& earlier = lock.queue[i];
    // Permits are granted in request order.
    const bool may_pass =
        AreCompatible(earlier.mode, waiter.mode) && waiter.mode != LockMode::kPermits;
    if (!may_pass && !earlier.is_absent) return {.waiter = &earlier, .position = i + 1};
  }
  return {};
}

}  // namespace lockd
