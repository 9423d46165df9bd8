#include "server/net/peer_transport.h"

#include <boost/asio/error.hpp>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/lock.pb.h"
#include "protocol/raft.pb.h"
#include "server/node/peers/dial_policy.h"

namespace lockd::net {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using node::PeerLinkId;

namespace {

// Its certificate is for one node, and it says that it is another.
bool IsImpostor(const tls::TlsPeer* peer, const FrameView& frame) {
  if (peer == nullptr || peer->node_id() == 0) return false;
  pb::PeerHello hello;
  return hello.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())) &&
         hello.node_id() != peer->node_id();
}

std::string Describe(const error_code& error) {
  const bool is_tls = error == asio::error::connection_aborted;  // See NodeDialer::Secure.
  return is_tls ? "the TLS handshake failed" : error.message();
}

}  // namespace

PeerTransport::PeerTransport(asio::io_context* io, const PeerLimits& limits, node::Node* node,
                             std::vector<char>* read_buffer, std::function<void()> on_input)
    : io_(io),
      limits_(limits),
      node_(node),
      read_buffer_(read_buffer),
      on_input_(std::move(on_input)) {}

PeerTransport::~PeerTransport() {
  CloseAll();
}

void PeerTransport::Dial(const node::PeerDial& dial) {
  const absl::StatusOr<HostPort> address = ParseHostPort(dial.address);
  if (!address.ok()) return;  // configuration and apply let no such address in
  Route& route = routes_[dial.peer];
  if (dial.elsewhere) route.avoided = route.connected;
  Renew(route.dialer, dial.peer);
  route.dialer->Start(
      *address, route.avoided, [this, dial](const error_code& error, SecuredSocket socket) {
        if (error)
          node_->OnPeerDialError(dial.peer, absl::StrCat(dial.address, ": ", Describe(error)));
        OnDialled(dial.peer, error, std::move(socket));
      });
}

void PeerTransport::Dial(const node::TrunkDial& dial) {
  const NodeId peer = dial.peer;
  const auto on_done = [this, peer](const error_code& error, SecuredSocket socket) {
    if (error) {
      node_->OnTrunkDialFailed(peer, Describe(error));
    } else {
      const PeerLinkId link(++last_link_);
      node_->OnTrunkDialed(peer, link);
      Open(link, std::move(socket));
    }
    on_input_();
  };
  Renew(trunk_dialers_[peer], peer);
  if (const std::optional<HostPort> address = RemoteOf(dial.beside)) {
    trunk_dialers_[peer]->Start(*address, {}, on_done);
  } else {
    on_done(asio::error::not_connected, {tcp::socket(*io_)});
  }
}

void PeerTransport::Renew(std::shared_ptr<NodeDialer>& dialer, NodeId peer) {
  if (dialer) dialer->Cancel();
  dialer = std::make_shared<NodeDialer>(io_, names_, std::chrono::milliseconds(limits_.dial_ms_max),
                                        handshakes_, RulesFor(peer));
  dialer->set_rounds(node::DialRoundsFor(limits_.dial_ms_max));
}

tls::TlsRules PeerTransport::RulesFor(NodeId peer) const {
  if (handshakes_ == nullptr) return {};
  return {.wants_node = true,
          .uses_tickets = false,
          .cluster_name = handshakes_->settings().node.cluster_name,
          .node_id = peer.value()};
}

void PeerTransport::OnDialled(NodeId peer, const error_code& error, SecuredSocket socket) {
  Route& route = routes_[peer];
  // Something answers there and does not prove to be this peer. Its name may have other addresses.
  if (error && route.dialer->endpoint().port() != 0) route.avoided = route.dialer->endpoint();
  if (!error) {
    error_code ignored;  // already gone: it will be heard of
    route.connected = socket.socket.remote_endpoint(ignored);
    const PeerLinkId link(++last_link_);
    node_->OnPeerDialed(peer, link);
    Open(link, std::move(socket));
  } else if (error == asio::error::connection_refused) {
    node_->OnPeerRefused(peer);
  } else {
    node_->OnPeerUnreachable(peer);
  }
  on_input_();
}

void PeerTransport::Accept(tcp::socket socket) {
  if (handshakes_ == nullptr) {
    Admit({std::move(socket)});
    return;
  }
  handshakes_->Accept(std::move(socket), RulesFor({}),
                      [this](SecuredSocket secured) { Admit(std::move(secured)); });
}

void PeerTransport::Admit(SecuredSocket socket) {
  const bool is_plain = handshakes_ != nullptr && socket.codec == nullptr;
  if (is_plain && !handshakes_->settings().accepts_plain) {
    RefusePlain(std::move(socket));
    return;
  }
  const PeerLinkId link(++last_link_);
  using enum node::LinkSecurity;
  node_->OnPeerAccepted(link, handshakes_ == nullptr ? kPlain
                              : is_plain             ? kLacksCertificate
                                                     : kTls);
  Open(link, std::move(socket));
  on_input_();
}

void PeerTransport::RefusePlain(SecuredSocket socket) {
  if (*open_sockets_ - links_.size() >= limits_.lingering_max) return;
  pb::Reason reason;
  reason.set_code(pb::ERROR_CODE_PROTOCOL);
  reason.set_message(
      "this peer port accepts only TLS; start the connecting node with --certificate, --key and "
      "--authority");
  std::string bytes;
  AppendFrame(bytes, {.opcode = Opcode::kReason}, reason);
  const auto connection = std::make_shared<FrameConnection>(
      std::move(socket.socket), 0, limits_.connection, read_buffer_, this, open_sockets_);
  connection->Start(nullptr);
  if (connection->Send(bytes)) connection->CloseWhenSent();
}

void PeerTransport::Open(PeerLinkId link, SecuredSocket socket) {
  auto connection =
      std::make_shared<FrameConnection>(std::move(socket.socket), link.value(), limits_.connection,
                                        read_buffer_, this, open_sockets_);
  links_.emplace(link, connection);
  connection->Start(std::move(socket.codec), socket.early);
}

void PeerTransport::Carry(const node::PeerOutput& output) {
  const auto found = links_.find(output.link);
  if (found == links_.end()) return;  // went away in this very turn
  const std::shared_ptr<FrameConnection> connection = found->second;
  const bool sent = output.bytes.empty() || connection->Send(output.bytes);
  if (output.close) {
    const size_t lingering = *open_sockets_ - links_.size();
    if (lingering < limits_.lingering_max) {
      connection->CloseWhenSent();
    } else {
      connection->Close();
    }
    links_.erase(output.link);
  } else if (!sent) {
    links_.erase(output.link);
    node_->OnPeerClosed(output.link);
    on_input_();
  }
}

void PeerTransport::CloseAll() {
  for (auto& [peer, route] : routes_) route.dialer->Cancel();
  routes_.clear();
  for (auto& [peer, dialer] : trunk_dialers_) dialer->Cancel();
  for (auto& [link, connection] : links_) connection->Close();
  links_.clear();
}

void PeerTransport::AppendTo(FrameConnections* all) const {
  for (const auto& [link, connection] : links_) all->emplace_back(connection);
}

std::optional<HostPort> PeerTransport::RemoteOf(PeerLinkId link) const {
  const auto found = links_.find(link);
  if (found == links_.end()) return std::nullopt;
  const std::optional<tcp::endpoint> remote = found->second->remote_endpoint();
  if (!remote) return std::nullopt;
  return HostPort{remote->address().to_string(), remote->port()};
}

void PeerTransport::OnConnectionFrame(FrameConnection& connection, const FrameView& frame) {
  const Opcode opcode = frame.header.opcode;
  if ((opcode == Opcode::kHello || opcode == Opcode::kTrunkHello) &&
      IsImpostor(connection.tls_peer(), frame)) {
    OnConnectionGarbage(connection,
                        absl::PermissionDeniedError(absl::StrCat(
                            "the peer presented the certificate of node ",
                            connection.tls_peer()->node_id(), ", but claims another node ID")));
    return;
  }
  node_->OnPeerFrame(PeerLinkId(connection.id()), frame);
  on_input_();
}

void PeerTransport::OnConnectionPartial(FrameConnection& connection) {
  node_->OnPeerPartial(PeerLinkId(connection.id()));
  on_input_();
}

void PeerTransport::OnConnectionGarbage(FrameConnection& connection, const absl::Status& error) {
  node_->OnPeerGarbage(PeerLinkId(connection.id()), error);
  on_input_();
}

void PeerTransport::OnConnectionClosed(FrameConnection& connection) {
  const PeerLinkId link(connection.id());
  links_.erase(link);
  node_->OnPeerClosed(link);
  on_input_();
}

size_t PeerTransport::FrameBytesMax(FrameConnection& connection) {
  return node_->PeerFrameBytesMax(PeerLinkId(connection.id()));
}

}  // namespace lockd::net
