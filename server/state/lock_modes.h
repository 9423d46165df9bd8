// Which holds and which earlier requests block a request. The modes and their compatibility are in
// protocol/base/lock_mode.h.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_LOCK_MODES_H_
#define LOCKD_SERVER_STATE_LOCK_MODES_H_

#include <cstddef>
#include <cstdint>

#include "protocol/base/lock_mode.h"

namespace lockd::state {

using lockd::LockMode;

// The size of an array that is indexed by mode.
inline constexpr size_t kLockModeEnd = kLockModes.size();

// Returns the set of modes in which a hold blocks a request in `mode`.
constexpr uint32_t ConflictingHolds(LockMode mode) {
  const LockModeRow* const row = FindLockMode(mode);
  return row == nullptr ? ~uint32_t{0} : ~row->compatible_with;
}

// Returns the set of modes in which an earlier request blocks a request in `mode`. Permits are
// granted in request order, so that small requests cannot starve a large one.
constexpr uint32_t ConflictingWaiters(LockMode mode) {
  return ConflictingHolds(mode) | (mode == LockMode::kPermits ? BitOf(mode) : 0);
}

// Returns false for the modes of readers, which leave nothing to clean up.
constexpr bool Writes(LockMode mode) {
  return !AreCompatible(mode, LockMode::kShared);
}

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_LOCK_MODES_H_
