// Trunks: the part of a node that carries relays between nodes. Each node keeps one standing
// connection, a *trunk*, to each other node, so a new leader costs its relays no handshake.
//
//              follower                                   leader
//   Relays ─ OutboundChannels ─ Multiplexer ══ trunk ══ Multiplexer ─ InboundChannels ─ Clients
//
// This part lies between the others and the driver. They see relays and client connections, and
// the driver sees only a further link at the peer port. Raft never uses that link.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TRUNKS_TRUNKS_H_
#define LOCKD_SERVER_NODE_TRUNKS_TRUNKS_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "protocol/frame.h"
#include "server/node/clients/clients.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/peers/peers.h"
#include "server/node/trunks/inbound_channels.h"
#include "server/node/trunks/outbound_channels.h"
#include "server/node/trunks/trunk_links.h"
#include "server/node/types.h"

namespace lockd::node {

class Trunks {
 public:
  // All arguments must outlive this object.
  Trunks(NodeContext& context, Peers& peers, Health& health, Clients& clients);

  [[nodiscard]] TrunkLinks& links() { return links_; }
  [[nodiscard]] const TrunkLinks& links() const { return links_; }
  [[nodiscard]] InboundChannels& inbound() { return inbound_; }

  // These two return false if the link is no trunk.
  [[nodiscard]] bool OnFrame(PeerLinkId link, const FrameView& frame);
  [[nodiscard]] bool OnBroken(PeerLinkId link, std::string error);

  void Resume(ConnectionId channel, absl::FunctionRef<void(const FrameView&)> deliver) {
    may_have_output_ = true;
    inbound_.Resume(channel, deliver);
  }
  void Housekeep();
  // Replaces the outputs for channels by outputs for their trunks.
  void Carry(NodeActions* actions) {
    if (may_have_output_ || inbound_.size() > 0 || !actions->relays.empty()) CarryChannels(actions);
  }

 private:
  void CarryChannels(NodeActions* actions);

  NodeContext& context_;
  Peers& peers_;
  Health& health_;
  TrunkLinks links_;
  InboundChannels inbound_;
  OutboundChannels outbound_;
  bool may_have_output_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TRUNKS_TRUNKS_H_
