// Finds what blocks a request for a lock: incompatible holders, or earlier requests that it may not
// overtake. A conversion is not blocked by the hold that it converts. See docs/internals/state.md.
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
  SessionId session{};
};

// Returns the size of the semaphore for this request: the smallest of its own and of those that the
// holds of other sessions state.
[[nodiscard]] uint64_t SizeFor(const LockRecord& lock, const Wanted& wanted);

// Returns the holders that block the request, oldest first. If the request asks for more permits
// than are free, every holder blocks it. For a conversion, the result can include the hold that is
// being converted; BlockerOf removes that one.
[[nodiscard]] std::vector<const HoldRecord*> BlockingHolders(const LockRecord& lock,
                                                             const Wanted& wanted);

// At most one of the two pointers is set.
struct Blocker {
  const HoldRecord* holder = nullptr;
  const WaiterRecord* waiter = nullptr;
  size_t position = 0;  // of the waiter in the queue, counted from 1
};

// Returns what blocks `lock.queue[place]`: the oldest blocking holder, or else the first blocking
// waiter. The result is empty if the request is about to be granted or if the record does not list
// its blocker.
[[nodiscard]] Blocker BlockerOf(const LockRecord& lock, size_t place);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_BLOCKERS_H_
