// ProposalPace: decides when a leader may form its next entry. Commands that arrive before then
// share that entry, so batches grow with the load, while an idle leader proposes at once.
//
// The leader does not wait for its own disk. The next entry is allowed as soon as
//
//   - the previous entries are committed, which is the pace of the fastest majority, or
//   - the previous entries are on the leader's disk, or
//   - the leader's disk accepts a write that overlaps those in flight (write_depth.h).
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_PROPOSAL_PACE_H_
#define LOCKD_SERVER_NODE_REPLICATION_PROPOSAL_PACE_H_

#include <cstddef>
#include <cstdint>

#include "protocol/base/time.h"

namespace lockd::node {

struct ProposalPace {
  // How far the leader's disk may lag. These entries stay in memory, and may become one write.
  static constexpr size_t kUndurableBytesMax = 4 * 1024 * 1024;

  uint64_t uncommitted_entries = 0;
  size_t undurable_bytes = 0;  // of the entries that are not on the leader's disk
  LocalTime next_overlap = kNeverLocal;

  // Returns the earliest time for the next entry, or kNeverLocal if a commit or a write has to
  // complete first.
  [[nodiscard]] LocalTime NextEntry(LocalTime now) const {
    if (undurable_bytes >= kUndurableBytesMax) return kNeverLocal;
    return uncommitted_entries == 0 || undurable_bytes == 0 ? now : next_overlap;
  }
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_PROPOSAL_PACE_H_
