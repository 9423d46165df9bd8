// InboundChannels: makes each channel that another node opens a client connection of this node.
//
// It does for channels what server/net/client_connections.h does for sockets. Their input waits in
// the Intake like that of a paused socket, so each channel gets its own share of a loop iteration.
// Above the connection limit, a channel is *provisional* until a request shows its rank.
//
// A node can make pages of lists faster than a window lets them leave. So while a channel has bulk
// waiting, its reads are not answered. Its other requests are, so its renewals do not wait for all pages.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TRUNKS_INBOUND_CHANNELS_H_
#define LOCKD_SERVER_NODE_TRUNKS_INBOUND_CHANNELS_H_

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "server/node/clients/clients.h"
#include "server/node/context.h"
#include "server/node/trunks/multiplexer.h"
#include "server/node/trunks/trunk_links.h"
#include "server/node/types.h"

namespace lockd::node {

class InboundChannels {
 public:
  // Both arguments must outlive this object.
  InboundChannels(NodeContext& context, Clients& clients) : context_(context), clients_(clients) {}

  // Call before Resume.
  void set_room(const ConnectionRoom& room) { room_ = room; }

  void OnArrival(Trunk& trunk, const Multiplexer::Arrival& arrival);
  void OnTrunkEnded(const Trunk& trunk);
  // Passes the channel's frames to `deliver` as far as the Intake admits them, and then its end.
  void Resume(ConnectionId connection, absl::FunctionRef<void(const FrameView&)> deliver);
  void Carry(const ClientOutput& output);
  // Call after the multiplexers have been flushed. Returns true if a read can now be answered.
  [[nodiscard]] bool ResumeReads();

  [[nodiscard]] size_t size() const { return channels_.size(); }
  // The channels that count towards the connection limit.
  [[nodiscard]] size_t admitted() const { return admitted_; }

 private:
  enum class Place : uint8_t { kUndecided, kProvisional, kAdmitted };
  struct Channel {
    Trunk* trunk = nullptr;  // null: it has ended, but the node has not had all of its input
    RelayId id;
    FrameDecoder decoder{kHelloFrameBytesMax};
    Place place = Place::kUndecided;
    bool is_queued = false;  // in the Intake
  };

  void Open(Trunk& trunk, RelayId id);
  // Returns false if the limit leaves no room for this rank.
  [[nodiscard]] bool Admit(ConnectionId connection, Channel& channel, ConnectionRank rank);
  void MakeProvisional(ConnectionId connection, Channel& channel);
  void RefuseAsFull(ConnectionId connection);
  void Queue(ConnectionId connection, Channel& channel);
  void OnEnded(NodeId peer, RelayId id);
  void Forget(ConnectionId connection);

  NodeContext& context_;
  Clients& clients_;
  ConnectionRoom room_;
  ConnectionId last_connection_ = kFirstChannelConnection;
  absl::flat_hash_map<ConnectionId, Channel> channels_;
  absl::btree_map<std::pair<NodeId, RelayId>, ConnectionId> connection_of_;  // until they end
  absl::btree_set<ConnectionId> provisional_;
  absl::btree_set<ConnectionId> congested_;  // their reads are paused
  size_t admitted_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TRUNKS_INBOUND_CHANNELS_H_
