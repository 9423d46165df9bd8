// LockTally: how many locks were granted and let go since the start, and which holds ended without
// a release lately.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HISTORY_LOCK_TALLY_H_
#define LOCKD_SERVER_NODE_HISTORY_LOCK_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "protocol/metrics.h"
#include "server/state/lock_changes.h"

namespace lockd::node {

class LockTally {
 public:
  static constexpr size_t kLostKept = 20;

  // Entries up to here were applied before, by the process that ran before this one.
  void set_known_through(raft::Index index) { known_through_ = index; }
  void Count(raft::Index index, const state::LockChange& change);

  void Show(MetricValues* metrics) const;
  [[nodiscard]] const std::deque<pb::LockEvent>& last_lost() const { return last_lost_; }

 private:
  raft::Index known_through_;
  uint64_t granted_ = 0;
  uint64_t released_ = 0;
  uint64_t lost_ = 0;
  std::deque<pb::LockEvent> last_lost_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HISTORY_LOCK_TALLY_H_
