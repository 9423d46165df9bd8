// OutboundChannels: carries this node's relays (clients/relays.h) as channels of its trunks. It does
// for them what server/net/relay_connections.h does for a relay with a connection of its own.
//
// Replies are consumed as they arrive, because the client's socket has its own limit. So a client that
// stops reading uses no window.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TRUNKS_OUTBOUND_CHANNELS_H_
#define LOCKD_SERVER_NODE_TRUNKS_OUTBOUND_CHANNELS_H_

#include "absl/container/btree_map.h"
#include "protocol/frame_decoder.h"
#include "server/node/clients/relays.h"
#include "server/node/context.h"
#include "server/node/trunks/multiplexer.h"
#include "server/node/trunks/trunk_links.h"
#include "server/node/types.h"

namespace lockd::node {

class OutboundChannels {
 public:
  // All arguments must outlive this object.
  OutboundChannels(NodeContext& context, TrunkLinks& links, Relays& relays)
      : context_(context), links_(links), relays_(relays) {}

  void OnArrival(const Multiplexer::Arrival& arrival);
  void OnTrunkEnded(const Trunk& trunk);
  // Returns false if the output is not for a channel, so that the driver has to carry it.
  [[nodiscard]] bool Carry(const RelayOutput& output);

 private:
  struct Channel {
    Trunk* trunk = nullptr;
    FrameDecoder decoder{kClientFrameBytesMax};
  };

  // Closes the channel, and fails the relay's requests.
  void Lose(RelayId id);

  NodeContext& context_;
  TrunkLinks& links_;
  Relays& relays_;
  absl::btree_map<RelayId, Channel> channels_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TRUNKS_OUTBOUND_CHANNELS_H_
