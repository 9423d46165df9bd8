#include "server/net/relay_connections.h"

#include <array>
#include <boost/asio/buffer.hpp>
#include <optional>
#include <string_view>
#include <utility>

#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd::net {

using boost::system::error_code;
using node::RelayId;

namespace {

// Neither a TLS record nor a frame begins like this.
constexpr std::string_view kRelayPreface = "LOCKDRL1";

}  // namespace

bool TakeRelayPreface(boost::asio::ip::tcp::socket& socket) {
  std::array<char, kRelayPreface.size()> first{};
  error_code error;
  if (socket.available(error) < first.size()) return false;
  socket.receive(boost::asio::buffer(first), boost::asio::socket_base::message_peek, error);
  if (std::string_view(first.data(), first.size()) != kRelayPreface) return false;
  return socket.read_some(boost::asio::buffer(first), error) == first.size();
}

RelayConnections::RelayConnections(boost::asio::io_context* io, const ClientLimits& limits,
                                   std::shared_ptr<size_t> open_sockets, node::Node* node,
                                   const PeerTransport* peers, std::vector<char>* read_buffer,
                                   std::function<void()> on_input)
    : io_(io),
      limits_(limits),
      open_sockets_(std::move(open_sockets)),
      node_(node),
      peers_(peers),
      read_buffer_(read_buffer),
      on_input_(std::move(on_input)) {}

RelayConnections::~RelayConnections() {
  CloseAll();
}

void RelayConnections::Carry(const node::RelayOutput& output) {
  if (!output.address.empty()) Dial(output);
  const auto found = relays_.find(output.relay);
  if (found == relays_.end()) return;  // closed earlier in this loop iteration
  Relay& relay = found->second;
  if (output.close) {
    Close(output.relay);
  } else if (!relay.connection) {
    relay.unsent += output.bytes;
  } else if (!relay.connection->Send(output.bytes)) {
    Lose(output.relay);
  }
}

void RelayConnections::Dial(const node::RelayOutput& output) {
  const RelayId id = output.relay;
  Relay& relay = relays_[id];
  // The address of a working link needs no name server.
  const std::optional<HostPort> peer_port = peers_->RemoteOf(output.beside);
  const absl::StatusOr<HostPort> parsed = peer_port ? *peer_port : ParseHostPort(output.address);
  if (!parsed.ok() || *open_sockets_ >= limits_.ConnectionsFor(output.rank)) {
    Lose(id);
    return;
  }
  tls::TlsRules rules{.wants_node = true};
  if (handshakes_ != nullptr) rules.cluster_name = handshakes_->settings().node.cluster_name;
  ++*open_sockets_;  // counts the dial; the connection later counts itself
  relay.dialer =
      std::make_shared<NodeDialer>(io_, names_, kDialTimeout, handshakes_, std::move(rules));
  if (peer_port) relay.dialer->set_preface(std::string(kRelayPreface));
  relay.dialer->Start(*parsed, {}, [this, id](const error_code& error, SecuredSocket socket) {
    OnDialled(id, error, std::move(socket));
  });
}

void RelayConnections::OnDialled(RelayId id, const error_code& error, SecuredSocket socket) {
  if (error) {
    Lose(id);
    return;
  }
  Relay& relay = relays_.at(id);
  --*open_sockets_;
  relay.connection = std::make_shared<FrameConnection>(
      std::move(socket.socket), id.value(), limits_.connection, read_buffer_, this, open_sockets_);
  relay.connection->Start(std::move(socket.codec), socket.early);
  if (!relay.connection->Send(std::exchange(relay.unsent, {}))) Lose(id);
}

void RelayConnections::Close(RelayId id) {
  const auto found = relays_.find(id);
  if (found == relays_.end()) return;
  if (found->second.dialer && !found->second.connection) --*open_sockets_;
  if (found->second.dialer) found->second.dialer->Cancel();
  if (found->second.connection) found->second.connection->Close();
  relays_.erase(found);
}

void RelayConnections::Lose(RelayId id) {
  if (!relays_.contains(id)) return;
  Close(id);
  node_->OnRelayClosed(id);
  on_input_();
}

void RelayConnections::CloseAll() {
  while (!relays_.empty()) Close(relays_.begin()->first);
}

void RelayConnections::AppendTo(FrameConnections* all) const {
  for (const auto& [id, relay] : relays_) {
    if (relay.connection) all->emplace_back(relay.connection);
  }
}

void RelayConnections::OnConnectionFrame(FrameConnection& connection, const FrameView& frame) {
  node_->OnRelayFrame(RelayId(connection.id()), frame);
  on_input_();
}

void RelayConnections::OnConnectionGarbage(FrameConnection& connection,
                                           const absl::Status& /*error*/) {
  Lose(RelayId(connection.id()));
}

void RelayConnections::OnConnectionClosed(FrameConnection& connection) {
  Lose(RelayId(connection.id()));
}

size_t RelayConnections::FrameBytesMax(FrameConnection& /*connection*/) {
  return kClientFrameBytesMax;
}

}  // namespace lockd::net
