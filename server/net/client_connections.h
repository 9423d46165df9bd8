// ClientConnections: the client port's sockets, by connection id.
//
// Feeds frames into the node and carries its output out. A connection whose output does not drain
// is dropped. A connection is paused while the node does not admit its input.
//
// A connection above the limit may be that of a holder, which its hello does not show. So it is
// *provisional* until a request shows its rank. If there is no room for that rank, it gets
// a reason frame and is closed. Provisional connections do not count towards the limit, and the
// oldest gives way when sockets run out, so idle ones keep no holder out. Operators are served on
// provisional connections.
//
// A *spare* (server/node/clients/client_links.h) is not among the open sockets that the limits count.
// Its first request admits it like a new connection. When sockets run out, spares give way first,
// except a few new ones: a holder that reconnects is also a spare between its hello and its attach.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_CLIENT_CONNECTIONS_H_
#define LOCKD_SERVER_NET_CLIENT_CONNECTIONS_H_

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "protocol/limits.h"
#include "protocol/net/socket_poller.h"
#include "server/net/frame_connection.h"
#include "server/net/handshakes.h"
#include "server/net/secured_socket.h"
#include "server/node/node.h"

namespace lockd::pb {
class Reason;
}

namespace lockd::net {

struct ClientLimits {
  size_t connections_max = 10'000;
  size_t reserve = 0;  // further connections, for existing sessions
  // Further sockets, which remain for provisional and refused connections when the reserve is used
  // up. Beyond these, a socket is closed without a reason frame.
  size_t lingering_max = 64;
  ConnectionLimits connection = {.output_bytes_max = 4 * 1024 * 1024,
                                 .read_bytes_max = kClientFrameBytesMax};

  [[nodiscard]] size_t sockets_max() const { return connections_max + reserve + lingering_max; }
  // From this many sockets on, a new one displaces a provisional connection or a handshake. The
  // remaining sockets let a follower dial the relays of holders.
  [[nodiscard]] size_t displacing_from() const { return sockets_max() - lingering_max / 4; }
  [[nodiscard]] size_t ConnectionsFor(node::ConnectionRank rank) const {
    if (rank == node::ConnectionRank::kHolder) return sockets_max();
    return connections_max + (rank == node::ConnectionRank::kSession ? reserve / 2 : 0);
  }
};

class ClientConnections final : public FrameConnectionHandler {
 public:
  // `on_input` tells the runner that the node has something to say. All pointers outlive this
  // object.
  ClientConnections(const ClientLimits& limits, node::Node* node, std::vector<char>* read_buffer,
                    std::function<void()> on_input);
  // For whoever connects from now on: TLS.
  void Secure(Handshakes* handshakes) { handshakes_ = handshakes; }
  ~ClientConnections();

  // With TLS, `wants_node` admits only a node of this cluster.
  void Accept(boost::asio::ip::tcp::socket socket, bool wants_node = false);
  // Delivers the input of paused connections, as far as the node admits it in this iteration.
  void ResumePaused();
  void Carry(const node::ClientOutput& output);
  // Records that the process has not run for a second or more.
  void OnPause();
  // Closes spares until another socket may be opened.
  void MakeRoom();
  void CloseAll();
  void AppendTo(FrameConnections* all) const;

  [[nodiscard]] size_t size() const { return connections_.size(); }
  [[nodiscard]] size_t spares() const { return spares_.size(); }
  // What ClientLimits::connections_max counts; others may add theirs.
  [[nodiscard]] const std::shared_ptr<size_t>& open_sockets() const { return open_sockets_; }

 private:
  void OnConnectionFrame(FrameConnection& connection, const FrameView& frame) override;
  void OnConnectionPartial(FrameConnection& connection) override;
  void OnConnectionGarbage(FrameConnection& connection, const absl::Status& error) override;
  void OnConnectionClosed(FrameConnection& connection) override;
  void OnConnectionUntrusted(FrameConnection& connection, const absl::Status& why) override;
  size_t FrameBytesMax(FrameConnection& connection) override;
  bool AdmitsInput(FrameConnection& connection) override;

  void Admit(SecuredSocket socket);
  [[nodiscard]] node::Credentials CredentialsOf(const SecuredSocket& socket) const;
  void Refuse(SecuredSocket socket, const pb::Reason& reason);
  // Returns how many more connections of this rank the limit allows, if there are no channels.
  [[nodiscard]] size_t RoomFor(node::ConnectionRank rank) const;
  // Tells the node how many channels of trunks fit beside the sockets.
  void ShareRoom();
  [[nodiscard]] bool HasRoomFor(node::ConnectionRank rank) const;
  void RefuseAsFull(uint64_t id);
  void Displace(uint64_t id);
  void Forget(uint64_t id);

  const ClientLimits limits_;
  node::Node* const node_;
  std::vector<char>* const read_buffer_;
  const std::function<void()> on_input_;

  Handshakes* handshakes_ = nullptr;      // null: plain TCP
  std::shared_ptr<SocketPoller> poller_;  // created with the first connection
  uint64_t next_id_ = 1;
  absl::flat_hash_map<uint64_t, std::shared_ptr<FrameConnection>> connections_;
  absl::btree_set<uint64_t> provisional_;
  absl::btree_map<uint64_t, std::chrono::steady_clock::time_point> spares_;  // since when
  size_t closes_to_end_hold_ = 0;                                            // see OnPause
  // Sockets open in all, lingering ones included.
  std::shared_ptr<size_t> open_sockets_ = std::make_shared<size_t>(0);
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_CLIENT_CONNECTIONS_H_
