// Compares --peers and --join with the nodes that are or were members. A running node and
// --check-config use the same rules.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_UNKNOWN_PEERS_H_
#define LOCKD_SERVER_NODE_PEERS_UNKNOWN_PEERS_H_

#include <string>
#include <vector>

#include "consensus/raft/configuration.h"
#include "server/state/types.h"

namespace lockd::node {

struct MemberHistory {
  std::vector<state::Member> initial;  // empty if this node has joined
  raft::Configuration current{};
  NodeId last_id{};  // the highest id that any member has had
};

// Returns the ids of the `peers` that were never members, such as "2, 3", or "" if there are none.
[[nodiscard]] std::string UnknownPeers(const MemberHistory& members,
                                       const std::vector<state::Member>& peers);

// Returns the reason why node `self` must not grant locks (see peers.h), or "" if it may.
[[nodiscard]] std::string SoleVoterRefusal(NodeId self, const MemberHistory& members,
                                           const std::vector<state::Member>& peers);

[[nodiscard]] bool WasAlwaysAlone(const MemberHistory& members);
// Returns the message of a stray (see peers.h). Without the flag, another cluster has dialled it.
[[nodiscard]] std::string StrayRefusal(NodeId self, bool has_join_flag);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_UNKNOWN_PEERS_H_
