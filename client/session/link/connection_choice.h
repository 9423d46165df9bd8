// ConnectionChoice decides which connection a search takes (rule 5 of "Finding the cluster" in
// docs/reference/protocol.md). The leader is taken at once. A relay may have to wait, because the
// later move to the leader costs a handshake.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_CONNECTION_CHOICE_H_
#define LOCKD_CLIENT_SESSION_LINK_CONNECTION_CHOICE_H_

#include "client/session/link/node_hello.h"
#include "client/session/link/pooled_connection.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client {

class ConnectionChoice {
 public:
  // The arguments must outlive the choice.
  ConnectionChoice(const PoolTimes& times, const PooledConnections& connections)
      : times_(times), connections_(connections) {}

  // `silent_leader` is the leader of the connection in use if that is still open or direct, or zero.
  void OnSearch(NodeId silent_leader) {
    silent_leader_ = silent_leader;
    named_leader_ = NodeId();
    has_dialled_ = false;
  }
  void OnSilentLost() { silent_leader_ = NodeId(); }
  void OnHello(LocalTime now, const NodeHello& hello);

  // Returns from when the search may take this relay.
  [[nodiscard]] LocalTime RelayAt(const PooledConnection& relay) const;

 private:
  const PoolTimes& times_;
  const PooledConnections& connections_;
  NodeId silent_leader_;
  NodeId named_leader_;  // by the last hello of this search that named one
  LocalTime named_at_;
  // A new dial has answered, so older connections that are still silent have lost packets.
  bool has_dialled_ = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_CONNECTION_CHOICE_H_
