// RelayConnections holds the connections on which this node forwards the requests of clients
// to the leader, one connection per client. The node decides when to open and close them
// (server/node/clients/relays.h).
//
// A relay to the peer port begins with a preface, before TLS. The leader then treats it as a client
// connection from the start, so no crowd of relays takes the places or the handshake thread of the
// links between nodes.
//
// Relay connections and client connections count towards the same limit.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_RELAY_CONNECTIONS_H_
#define LOCKD_SERVER_NET_RELAY_CONNECTIONS_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "protocol/net/names.h"
#include "server/net/client_connections.h"
#include "server/net/frame_connection.h"
#include "server/net/handshakes.h"
#include "server/net/node_dialer.h"
#include "server/net/peer_transport.h"
#include "server/net/secured_socket.h"
#include "server/node/node.h"

namespace lockd::net {

// Returns true, and consumes the preface, if a new connection to the peer port is a relay. Its first
// bytes must have arrived (Listener::AwaitFirstBytes).
[[nodiscard]] bool TakeRelayPreface(boost::asio::ip::tcp::socket& socket);

class RelayConnections final : public FrameConnectionHandler {
 public:
  // `open_sockets` is the counter that `limits` applies to. All pointers must outlive this object.
  RelayConnections(boost::asio::io_context* io, const ClientLimits& limits,
                   std::shared_ptr<size_t> open_sockets, node::Node* node,
                   const PeerTransport* peers, std::vector<char>* read_buffer,
                   std::function<void()> on_input);
  ~RelayConnections();
  // Enables TLS for relays that are opened from now on.
  void Secure(Handshakes* handshakes) { handshakes_ = handshakes; }

  void Carry(const node::RelayOutput& output);
  void CloseAll();
  void AppendTo(FrameConnections* all) const;

 private:
  struct Relay {
    std::shared_ptr<NodeDialer> dialer;
    std::string unsent;                           // buffered while dialing
    std::shared_ptr<FrameConnection> connection;  // null while dialing
  };

  void OnConnectionFrame(FrameConnection& connection, const FrameView& frame) override;
  void OnConnectionPartial(FrameConnection& /*connection*/) override {}
  void OnConnectionGarbage(FrameConnection& connection, const absl::Status& error) override;
  void OnConnectionClosed(FrameConnection& connection) override;
  size_t FrameBytesMax(FrameConnection& connection) override;

  void Dial(const node::RelayOutput& output);
  void OnDialled(node::RelayId id, const boost::system::error_code& error, SecuredSocket socket);
  void Close(node::RelayId id);
  // Closes the relay and notifies the node.
  void Lose(node::RelayId id);

  // Enough for a round trip of 1 s and one lost packet.
  static constexpr std::chrono::milliseconds kDialTimeout{3'000};

  boost::asio::io_context* const io_;
  const ClientLimits limits_;
  const std::shared_ptr<size_t> open_sockets_;
  node::Node* const node_;
  const PeerTransport* const peers_;
  std::vector<char>* const read_buffer_;
  const std::function<void()> on_input_;

  Handshakes* handshakes_ = nullptr;  // null: plain TCP
  const std::shared_ptr<Names> names_ = std::make_shared<Names>();
  absl::flat_hash_map<node::RelayId, Relay> relays_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_RELAY_CONNECTIONS_H_
