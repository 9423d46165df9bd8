// What a request for a lock waits for: holders that it cannot share the lock with, or earlier
// requests that it may not pass. docs/internals/state.md has the rules. A request that converts a
// hold does not wait for that one.
//
// Threading: pure value. Results point into the record.
#ifndef LOCKD_PROTOCOL_VIEW_BLOCKERS_H_
#define LOCKD_PROTOCOL_VIEW_BLOCKERS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "protocol/base/lock_mode.h"
#include "protocol/view/records.h"

namespace lockd {

struct Wanted {
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  uint64_t of = 0;
};

// The holders in the way, the oldest first. For permits that are not there: all who have some.
[[nodiscard]] std::vector<const HoldRecord*> BlockingHolders(const LockRecord& lock,
                                                             const Wanted& wanted);

// At most one of them.
struct Blocker {
  const HoldRecord* holder = nullptr;
  const WaiterRecord* waiter = nullptr;
  size_t position = 0;  // of the waiter; the first has 1
};

// What the request at this place of `lock.queue` waits for: the oldest holder in its way, else the
// first waiter. Nothing: it is about to be granted, or what it waits for is not in the record.
[[nodiscard]] Blocker BlockerOf(const LockRecord& lock, size_t place);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_BLOCKERS_H_
