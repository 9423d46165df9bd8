// ApplyQueue: the committed entries that are not applied yet, and the budget that limits how many
// of them one loop iteration applies. The budget lets a node read its sockets while it catches up.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_APPLY_QUEUE_H_
#define LOCKD_SERVER_NODE_REPLICATION_APPLY_QUEUE_H_

#include <cstddef>
#include <deque>
#include <utility>

#include "consensus/raft/types.h"
#include "server/node/types.h"

namespace lockd::node {

class ApplyQueue {
 public:
  void Push(raft::Entry entry) { entries_.push_back(std::move(entry)); }
  // Drops all entries, because a snapshot has replaced the state.
  void Clear() { entries_.clear(); }

  // Renews the budget.
  void BeginTurn() { spent_bytes_ = 0; }
  // Returns whether there is an entry that fits into the budget. The first entry of an iteration
  // always fits, whatever its size.
  [[nodiscard]] bool CanPop() const {
    return !entries_.empty() &&
           (spent_bytes_ == 0 ||
            spent_bytes_ + entries_.front().size_bytes() <= kApplyBytesPerTurn);
  }
  // Removes the oldest entry and charges its size to the budget. Requires CanPop().
  [[nodiscard]] raft::Entry Pop() {
    raft::Entry entry = std::move(entries_.front());
    entries_.pop_front();
    spent_bytes_ += entry.size_bytes();
    return entry;
  }
  // Charges the budget for `count` expired sessions, holds and waiters that an entry removed.
  void ChargeCleanUp(size_t count) { spent_bytes_ += count * kCleanUpBytes; }

  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] bool HasMoreBytesThan(size_t limit) const {
    size_t bytes = 0;
    for (const raft::Entry& entry : entries_) {
      bytes += entry.size_bytes();
      if (bytes > limit) return true;
    }
    return false;
  }

 private:
  std::deque<raft::Entry> entries_;
  size_t spent_bytes_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_APPLY_QUEUE_H_
