#include "server/node/health/one_way_links.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd::node {

void OneWayLinks::Update() {
  const raft::Raft& raft = *context_.raft;
  has_reached_leader_ |= raft.is_leader() || peers_.links().IsLinked(raft.leader_id());
  std::map<NodeId, Route> before = std::exchange(routes_, {});
  for (const state::Member& peer : peers_.formation().peers()) {
    const NodeId id = peer.node_id;
    if (CanSendTo(id)) continue;
    Route& route = routes_[id] = std::move(before[id]);
    route.report_at = liveness_.Of(id).liveness == pb::LIVENESS_UP
                          ? std::min(route.report_at, AddMs(context_.now, liveness_.timeout_ms()))
                          : kNeverLocal;
  }
}

std::string OneWayLinks::Problem() const {
  std::string text;
  for (const auto& [peer, route] : routes_) {
    if (context_.now >= route.report_at)
      absl::StrAppend(&text, text.empty() ? "" : "; ", Describe(peer, route));
  }
  return text;
}

std::string OneWayLinks::LeaderProblem() const {
  const NodeId leader = context_.raft->leader_id();
  const Route route = routes_.contains(leader) ? routes_.at(leader) : Route();
  const bool is_starting = !has_reached_leader_ && !peers_.links().IsLinked(leader);
  return is_starting || context_.now >= route.report_at ? Describe(leader, route) : "";
}

// A proxy can keep a link open that delivers nothing. A leader then lists this node as silent.
bool OneWayLinks::CanSendTo(NodeId peer) const {
  const std::vector<NodeId>* const silent = peers_.links().SilentMembersOf(peer);
  return peers_.links().IsLinked(peer) &&
         (silent == nullptr || std::ranges::count(*silent, context_.options.node_id) == 0);
}

std::string OneWayLinks::Describe(NodeId peer, const Route& route) const {
  const PeerLinks::Rejection* const rejection = peers_.links().RejectionOf(peer);
  std::string why = rejection != nullptr ? rejection->reason : route.error;
  if (why.empty()) why = peers_.formation().RegisteredAddress(peer) + ": no reply";
  return absl::StrCat("node ", peer, " reaches this node, but this node cannot send to it: ", why);
}

}  // namespace lockd::node
