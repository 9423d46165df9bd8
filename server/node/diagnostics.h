// What a node can say about itself beside its status, for those who look after it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_DIAGNOSTICS_H_
#define LOCKD_SERVER_NODE_DIAGNOSTICS_H_

#include <cstdint>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/latencies.h"
#include "protocol/lock.pb.h"

namespace lockd::node {

struct FollowerLag {
  NodeId node_id;
  uint64_t entries = 0;      // of the leader's log that it does not have yet
  bool is_connected = true;  // it has answered within an election timeout
};

struct Diagnostics {
  LatencyValues latencies;
  std::vector<FollowerLag> followers;    // of a leader: the other members; ascending
  std::vector<pb::LockEvent> last_lost;  // holds that ended without a release, the newest last
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_DIAGNOSTICS_H_
