#include "tools/lockctl/lock/nested_wait.h"

#include <algorithm>
#include <vector>

namespace lockd::lockctl {

NestedWait FindNestedWait(const LockRecord& lock, SessionId session, const Wanted& wanted,
                          const std::set<SessionId>& enclosing) {
  // Only the holds of enclosing lockctl processes matter, because all others end sooner or later.
  LockRecord lasting;
  for (const HoldRecord& hold : lock.holders) {
    if (!hold.is_closed && enclosing.contains(hold.session_id)) lasting.holders.push_back(hold);
  }
  if (!BlockingHolders(lasting, wanted).empty()) return NestedWait::kDirect;

  std::vector<LockMode> stuck_modes;  // of the earlier requests that cannot be granted
  const auto is_behind_stuck_request = [&stuck_modes](LockMode mode) {
    return std::any_of(stuck_modes.begin(), stuck_modes.end(), [mode](LockMode earlier) {
      return !AreCompatible(earlier, mode) || mode == LockMode::kPermits;
    });
  };
  bool is_queued = lock.waiters > lock.queue.size();  // It may be beyond the part that is shown.
  for (const WaiterRecord& waiter : lock.queue) {
    if (waiter.session_id == session) {
      is_queued = true;
      break;
    }
    if (is_behind_stuck_request(waiter.mode) ||
        !BlockingHolders(lasting, {waiter.mode, waiter.permits, waiter.of}).empty()) {
      stuck_modes.push_back(waiter.mode);
    }
  }
  return is_queued && is_behind_stuck_request(wanted.mode) ? NestedWait::kBehindWaiter
                                                           : NestedWait::kNone;
}

}  // namespace lockd::lockctl
