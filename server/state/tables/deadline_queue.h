// All armed deadlines, earliest first, in (cluster time, id) order.
//
// Ids come from the one replicated counter, so no two deadlines are equal and the order is the same
// on every replica. A 4-ary heap whose entries know their place, so that a deadline can be moved (a
// session is renewed all the time) or disarmed at once: the queue never holds a stale entry and
// `earliest()` is exact.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_DEADLINE_QUEUE_H_
#define LOCKD_SERVER_STATE_TABLES_DEADLINE_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <variant>

#include "protocol/base/time.h"
#include "server/state/containers/slab.h"
#include "server/state/tables/slots.h"

namespace lockd::state {

// The session, waiter or hold that a deadline belongs to.
using DeadlineOwner = std::variant<SessionSlot, WaiterSlot, HoldSlot>;

// The record behind a DeadlineHandle.
struct DeadlineNode {
  uint32_t place = 0;  // in the heap
  DeadlineOwner owner;
};

class DeadlineQueue {
 public:
  struct Entry {
    ClusterTime time;
    uint64_t id = 0;
    DeadlineOwner owner;
  };

  DeadlineHandle Arm(const Entry& entry);
  void Move(DeadlineHandle handle, ClusterTime time);
  // Does nothing for kNoRecord.
  void Disarm(DeadlineHandle handle);

  [[nodiscard]] bool empty() const { return heap_.empty(); }
  [[nodiscard]] size_t size() const { return heap_.size(); }
  [[nodiscard]] ClusterTime earliest_time() const {
    return heap_.empty() ? kNeverCluster : heap_.front().time;
  }
  // Not when empty.
  [[nodiscard]] Entry earliest() const;
  [[nodiscard]] Entry Get(DeadlineHandle handle) const;

  // -- for invariants.h --
  [[nodiscard]] bool IsArmed(DeadlineHandle handle) const { return nodes_.Contains(handle); }
  // Heap order and places agree. O(n).
  [[nodiscard]] bool IsOrdered() const;

 private:
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  struct HeapItem {
    ClusterTime time;
    uint64_t id = 0;
    DeadlineHandle handle = kNoRecord;
    friend bool operator<(const HeapItem& a, const HeapItem& b) {
      return a.time != b.time ? a.time < b.time : a.id < b.id;
    }
  };

  static constexpr size_t kFanOut = 4;

  void Put(size_t place, const HeapItem& item);
  void SiftUp(size_t place, const HeapItem& item);
  void SiftDown(size_t place, const HeapItem& item);

  // A deque: growing a heap of millions must not copy it.
  std::deque<HeapItem> heap_;
  Slab<DeadlineNode> nodes_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_DEADLINE_QUEUE_H_
