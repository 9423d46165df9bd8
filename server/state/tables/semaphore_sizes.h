// SemaphoreSizes: an index of the sizes (Claim::of) that the holds of each semaphore state.
//
// It follows from the holds, so it is in neither the digest nor a snapshot. Each call takes
// logarithmic time, however many holds and sizes a semaphore has.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_SEMAPHORE_SIZES_H_
#define LOCKD_SERVER_STATE_TABLES_SEMAPHORE_SIZES_H_

#include <cstdint>
#include <tuple>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "protocol/base/ids.h"
#include "server/state/tables/slots.h"

namespace lockd::state {

class SemaphoreSizes {
 public:
  static constexpr uint64_t kNone = UINT64_MAX;

  // Counts one hold more (`holds` is 1) or less (-1).
  void Count(LockSlot lock, SessionId session, uint64_t size, int64_t holds);

  // Returns the smallest size that a hold of any other session states, or kNone.
  [[nodiscard]] uint64_t SmallestOfOthers(LockSlot lock, SessionId session) const;

 private:
  [[nodiscard]] uint64_t SmallestOf(LockSlot lock, SessionId session) const;

  absl::btree_map<std::tuple<LockSlot, SessionId, uint64_t>, int64_t> holds_;  // by size
  absl::btree_set<std::tuple<LockSlot, uint64_t, SessionId>> smallest_;  // one for each session
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_SEMAPHORE_SIZES_H_
