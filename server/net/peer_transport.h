// PeerTransport: links and trunks to and from the other nodes.
//
// Dials when the node says so, and reports how it went; accepts the links that the others dial.
// What a link cannot take is bounded: a peer that does not read has its link reset, and Raft sends
// again what it misses.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_PEER_TRANSPORT_H_
#define LOCKD_SERVER_NET_PEER_TRANSPORT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "protocol/base/text.h"
#include "protocol/net/dialer.h"
#include "server/net/frame_connection.h"
#include "server/net/handshakes.h"
#include "server/net/node_dialer.h"
#include "server/net/secured_socket.h"
#include "server/node/node.h"

namespace lockd::net {

struct PeerLimits {
  ConnectionLimits connection = {.output_bytes_max = 32 * 1024 * 1024, .silence_ms_max = 1'200};
  int64_t dial_ms_max = 600;  // for an address to answer
  // Links that the node has closed, and that still wait for the other side to do so.
  size_t lingering_max = 64;
};

class PeerTransport final : public FrameConnectionHandler {
 public:
  // All pointers outlive this object.
  PeerTransport(boost::asio::io_context* io, const PeerLimits& limits, node::Node* node,
                std::vector<char>* read_buffer, std::function<void()> on_input);
  ~PeerTransport();
  // For links from now on: TLS, and only nodes with a certificate.
  void Secure(Handshakes* handshakes) { handshakes_ = handshakes; }

  void Dial(const node::PeerDial& dial);
  void Dial(const node::TrunkDial& dial);
  void Accept(boost::asio::ip::tcp::socket socket);
  void Carry(const node::PeerOutput& output);
  void CloseAll();
  void AppendTo(FrameConnections* all) const;
  // Returns the other end of a link, or nullopt if the link is gone.
  [[nodiscard]] std::optional<HostPort> RemoteOf(node::PeerLinkId link) const;

 private:
  // The way to one other node.
  struct Route {
    std::shared_ptr<NodeDialer> dialer;  // the last one
    Dialer::Endpoint connected;          // where it led to
    Dialer::Endpoint avoided;            // something else answered there; tried last
  };

  void OnConnectionFrame(FrameConnection& connection, const FrameView& frame) override;
  void OnConnectionPartial(FrameConnection& connection) override;
  void OnConnectionGarbage(FrameConnection& connection, const absl::Status& error) override;
  void OnConnectionClosed(FrameConnection& connection) override;
  size_t FrameBytesMax(FrameConnection& connection) override;

  [[nodiscard]] tls::TlsRules RulesFor(NodeId peer) const;
  // Cancels the dial that `dialer` makes, if any, and replaces it with a new dialer.
  void Renew(std::shared_ptr<NodeDialer>& dialer, NodeId peer);
  void OnDialled(NodeId peer, const boost::system::error_code& error, SecuredSocket socket);
  void Admit(SecuredSocket socket);
  // Closes the connection with a reason, which the other node logs.
  void RefusePlain(SecuredSocket socket);
  // The node has been told of the link before anything can arrive on it.
  void Open(node::PeerLinkId link, SecuredSocket socket);

  boost::asio::io_context* const io_;
  const PeerLimits limits_;
  node::Node* const node_;
  std::vector<char>* const read_buffer_;
  const std::function<void()> on_input_;

  Handshakes* handshakes_ = nullptr;  // null: plain TCP
  const std::shared_ptr<Names> names_ = std::make_shared<Names>();
  uint64_t last_link_ = 0;
  std::map<NodeId, Route> routes_;
  std::map<NodeId, std::shared_ptr<NodeDialer>> trunk_dialers_;
  absl::flat_hash_map<node::PeerLinkId, std::shared_ptr<FrameConnection>> links_;
  std::shared_ptr<size_t> open_sockets_ = std::make_shared<size_t>(0);
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_PEER_TRANSPORT_H_
