// OneWayLinks finds the members that this node hears, but cannot send to.
//
// A node sends only on the links that it has dialled. So with a broken name server or a firewall,
// a follower can receive the log and acknowledge nothing. Between followers, the same fault has no
// effect until they must elect a leader.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_ONE_WAY_LINKS_H_
#define LOCKD_SERVER_NODE_HEALTH_ONE_WAY_LINKS_H_

#include <map>
#include <string>
#include <utility>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/health/member_liveness.h"
#include "server/node/peers/peers.h"

namespace lockd::node {

class OneWayLinks {
 public:
  // All arguments must outlive this object.
  OneWayLinks(const NodeContext& context, const Peers& peers, const MemberLiveness& liveness)
      : context_(context), peers_(peers), liveness_(liveness) {}

  void OnDialError(NodeId peer, std::string error) { routes_[peer].error = std::move(error); }
  // Call several times a second.
  void Update();

  // Describes the links that have been one-way for the liveness timeout, or returns "".
  [[nodiscard]] std::string Problem() const;
  // The same for the link to the leader. A node that has just started gets no time, because a
  // rolling restart would take it for healthy.
  [[nodiscard]] std::string LeaderProblem() const;

 private:
  struct Route {
    LocalTime report_at = kNeverLocal;
    std::string error{};  // of the last dial
  };

  [[nodiscard]] bool CanSendTo(NodeId peer) const;
  [[nodiscard]] std::string Describe(NodeId peer, const Route& route) const;

  const NodeContext& context_;
  const Peers& peers_;
  const MemberLiveness& liveness_;
  std::map<NodeId, Route> routes_;  // only of members that this node cannot send to
  bool has_reached_leader_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_ONE_WAY_LINKS_H_
