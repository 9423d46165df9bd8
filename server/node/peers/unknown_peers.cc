#include "server/node/peers/unknown_peers.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace lockd::node {
namespace {

// The state has no list of former members, but each added node gets a higher id than all before it.
// An id that `member add` has skipped therefore counts as that of a former member.
bool WasNeverMember(const MemberHistory& members, NodeId id) {
  const raft::Configuration& current = members.current;
  for (const auto* ids : {&current.voters, &current.outgoing_voters, &current.learners}) {
    if (std::ranges::count(*ids, id) > 0) return false;
  }
  if (id > members.last_id) return true;
  const std::vector<state::Member>& initial = members.initial;
  return !initial.empty() && id < initial.back().node_id &&
         std::ranges::count(initial, id, &state::Member::node_id) == 0;
}

}  // namespace

std::string UnknownPeers(const MemberHistory& members, const std::vector<state::Member>& peers) {
  std::string ids;
  for (const state::Member& peer : peers) {
    if (!WasNeverMember(members, peer.node_id)) continue;
    absl::StrAppend(&ids, ids.empty() ? "" : ", ", peer.node_id);
  }
  return ids;
}

std::string SoleVoterRefusal(NodeId self, const MemberHistory& members,
                             const std::vector<state::Member>& peers) {
  const auto is_other = [self](NodeId id) { return id != self; };
  if (std::ranges::any_of(members.current.voters, is_other) ||
      std::ranges::any_of(members.current.outgoing_voters, is_other)) {
    return "";
  }
  const std::string unknown = UnknownPeers(members, peers);
  if (unknown.empty()) return "";
  return absl::StrCat(
      "node ", self,
      " grants no locks: it is the only voter of its cluster, but --peers names "
      "nodes that were never members (",
      unknown,
      "), which may grant the same locks. To form one cluster, start all nodes with empty data "
      "directories. To keep this node's data, add the others with lockctl member add. To run "
      "alone, remove them from --peers");
}

bool WasAlwaysAlone(const MemberHistory& members) {
  return members.initial.size() == 1 && members.initial.front().node_id == members.last_id &&
         members.current.voters.size() == 1;
}

std::string StrayRefusal(NodeId self, bool has_join_flag) {
  return absl::StrCat(
      "node ", self, " grants no locks: it was first started alone, but ",
      has_join_flag
          ? "--join names a cluster. To join, start it with an empty data directory. To run "
            "alone, remove --join"
          : "another cluster of this name dials it as a member. If it is unrelated, give it "
            "another --peer-listen, or another --cluster-name and an empty data directory. If "
            "--join is missing, start it with --join and an empty data directory, or with the "
            "others' --peers if their cluster has not formed yet",
      ". A member that has lost its data must first be removed, and added with a new id "
      "(docs/operations/members.md)");
}

}  // namespace lockd::node
