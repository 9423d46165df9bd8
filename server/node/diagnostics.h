// Diagnostic data that a node offers to operators in addition to its status.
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
  uint64_t entries = 0;      // entries of the leader's log that it lacks
  bool is_connected = true;  // it has responded within an election timeout
};

struct Diagnostics {
  LatencyValues latencies;
  std::vector<FollowerLag> followers;    // on a leader: the other members, by node id
  std::vector<pb::LockEvent> last_lost;  // holds that ended without a release, oldest first
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_DIAGNOSTICS_H_
