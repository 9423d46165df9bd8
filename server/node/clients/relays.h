// Relays forwards the requests of clients to the leader while this node is not the leader. A client
// asks for that in its hello, with kClientFeatureSimple or kClientFeatureRelay.
//
//   client ── this node ── the leader
//              one relay for each client
//
// A relay is a channel of the trunk to the leader (trunks/trunks.h). If the leader accepts no trunks,
// the relay has its own connection to the peer port, because no other address is sure to work between
// nodes. It dials the client address only if the leader has no link with this node.
//
// Requests that need the leader, their replies and pushes are forwarded unchanged. If the leader
// changes or disconnects, pending requests fail with NOT_LEADER, and the client must attach its
// session again, at any node. A relay has no timeout for replies: only the client knows how long it
// can wait, and its timeout covers the whole path.
//
// The disconnect grace is as safe as on a direct connection, because the leader treats a relay as
// one, and a follower never answers a ping. An attach that is still in transit when its relay ends
// is like any other late attach; see docs/internals/model.md.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_RELAYS_H_
#define LOCKD_SERVER_NODE_CLIENTS_RELAYS_H_

#include <cstddef>
#include <cstdint>

#include "absl/container/btree_map.h"
#include "protocol/base/ids.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/node/types.h"

namespace lockd::node {

// Returns true if only the leader can serve this request.
[[nodiscard]] bool IsForLeader(const FrameView& frame);

class Relays {
 public:
  // All arguments must outlive this object.
  Relays(NodeContext& context, const Formation& formation, ClientLinks& links,
         const PeerLinks& peer_links)
      : context_(context), formation_(formation), links_(links), peer_links_(peer_links) {}

  // Returns true if the request was forwarded or refused. Returns false if the caller must handle
  // it, for example because no relay was requested, no leader is known, or any node can serve it.
  [[nodiscard]] bool Take(ConnectionId client, const FrameView& frame);
  void OnFrame(RelayId id, const FrameView& frame);
  // Call when the connection to the leader was closed, broke, or could not be established.
  void OnClosed(RelayId id);
  void OnClientClosed(ConnectionId client);
  // Notifies the leader, so that the end of the relay starts no disconnect grace.
  void OnClientUntrusted(ConnectionId client);
  void EndIfLeaderChanged();

 private:
  struct Relay {
    ConnectionId client;
    bool is_greeted = false;                         // the leader has replied to the hello
    size_t early_bytes = 0;                          // the size of the requests before that
    absl::btree_map<uint32_t, RequestRef> requests;  // pending, by request id
    bool is_leader_replaced = false;                 // only a transfer keeps the relay open

    [[nodiscard]] bool AwaitsTransfer() const;
  };
  using Place = absl::btree_map<RelayId, Relay>::iterator;

  // Counts the request as in flight. Returns false if the client has too many.
  [[nodiscard]] bool Begin(RequestRef* request);
  // Returns the client's relay to `leader`, creating it if necessary.
  Place PlaceOf(ConnectionId client, const pb::LeaderHint& leader, const FrameView& request);
  void OnReason(Place place, const FrameView& frame);
  // Closes a relay, fails its pending requests with NOT_LEADER, and pushes NotLeader.
  void End(Place place);
  // Spares the relays that await the result of a leadership transfer. Only the old leader knows it,
  // and a repeated request would move the leadership again.
  void EndAll();

  NodeContext& context_;
  const Formation& formation_;
  ClientLinks& links_;
  const PeerLinks& peer_links_;
  absl::btree_map<RelayId, Relay> relays_;
  absl::btree_map<ConnectionId, RelayId> relay_of_;
  NodeId leader_;  // the target of all relays
  uint64_t last_relay_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_RELAYS_H_
