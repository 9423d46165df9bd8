// LockTally: counts the locks that were granted, released and lost since this process started.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_TALLY_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_TALLY_H_

#include <cstdint>

#include "consensus/raft/types.h"
#include "protocol/metrics.h"
#include "server/state/lock_changes.h"

namespace lockd::node {

class LockTally {
 public:
  // Changes by entries up to `replayed_through` are not counted, because those entries were already
  // in the log when this process started.
  explicit LockTally(raft::Index replayed_through) : replayed_through_(replayed_through) {}

  // Counts a change that the entry at `index` has made.
  void OnChange(raft::Index index, const state::LockChange& change);
  // Counts the records of lost holds that the entry at `index` has evicted.
  void OnEvicted(raft::Index index, uint64_t count) {
    if (index > replayed_through_) evicted_ += count;
  }
  void FillMetrics(MetricValues* metrics) const;

 private:
  const raft::Index replayed_through_;
  uint64_t granted_ = 0;
  uint64_t released_ = 0;
  uint64_t lost_ = 0;
  uint64_t evicted_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_TALLY_H_
