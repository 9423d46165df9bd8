// Relays: what a node does for simple clients while another node leads.
//
//   simple client ── this node ── the leader's client port
//                    one connection for each client
//
// Requests that only the leader can answer go there as they came, and its answers come back as they
// are: this node decides nothing. When the leader changes, is gone or stops answering, whoever
// waits is told NOT_LEADER, and attaches again, here or at another node. Other clients are never
// relayed; they go to the leader themselves.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REQUESTS_RELAYS_H_
#define LOCKD_SERVER_NODE_REQUESTS_RELAYS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/requests/client_links.h"
#include "server/node/requests/pending_requests.h"
#include "server/node/types.h"

namespace lockd::node {

// Whether only the leader answers this request. Any node answers the others by itself.
[[nodiscard]] bool IsForLeader(const FrameView& frame);

class Relays {
 public:
  // Both must outlive this.
  Relays(NodeContext& context, ClientLinks& links) : context_(context), links_(links) {}

  // True: the request was passed on, or refused. False: this node is to answer it.
  [[nodiscard]] bool Take(ConnectionId client, const FrameView& frame);
  void OnFrame(RelayId id, const FrameView& frame);
  // Closed by the leader, broken, or never made.
  void OnClosed(RelayId id);
  void OnClientClosed(ConnectionId client);
  void OnTime(LocalTime now);
  [[nodiscard]] LocalTime NextDeadline() const;

 private:
  struct Relay {
    ConnectionId client;
    bool is_greeted = false;                         // the leader has answered the hello
    std::string held;                                // frames of before that
    absl::btree_map<uint32_t, RequestRef> requests;  // unanswered, by request id
  };
  using Place = absl::btree_map<RelayId, Relay>::iterator;
  // A ping or keep-alive, which a leader answers at once.
  struct Sign {
    RelayId relay;
    uint32_t request_id = 0;
    std::optional<LocalTime> due;  // set at the next OnTime
  };

  // The client's relay to this leader, made now if there is none.
  Place PlaceOf(ConnectionId client, const pb::LeaderHint& leader);
  void OnHello(Place place, const FrameView& frame);
  // Whoever waits for its answers is told that they will not come.
  void End(Place place);
  void EndAll();

  NodeContext& context_;
  ClientLinks& links_;
  absl::btree_map<RelayId, Relay> relays_;
  absl::btree_map<ConnectionId, RelayId> relay_of_;
  std::deque<Sign> signs_;  // in order of sending
  NodeId leader_;           // of all relays
  uint64_t last_relay_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REQUESTS_RELAYS_H_
