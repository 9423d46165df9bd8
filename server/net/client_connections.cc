#include "server/net/client_connections.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/lock.pb.h"
#include "server/net/connection_errors.h"
#include "server/net/listener.h"
#include "server/node/clients/connection_rank.h"

namespace lockd::net {

using boost::asio::ip::tcp;
using node::ConnectionId;

ClientConnections::ClientConnections(const ClientLimits& limits, node::Node* node,
                                     std::vector<char>* read_buffer, std::function<void()> on_input)
    : limits_(limits), node_(node), read_buffer_(read_buffer), on_input_(std::move(on_input)) {}

ClientConnections::~ClientConnections() {
  CloseAll();
}

void ClientConnections::Accept(tcp::socket socket, bool wants_node) {
  MakeRoom();
  while (*open_sockets_ >= limits_.displacing_from() && !provisional_.empty()) {
    Displace(*provisional_.begin());
  }
  if (*open_sockets_ >= limits_.sockets_max()) return;  // closed by its destructor
  if (handshakes_ == nullptr) {
    Admit({std::move(socket)});
    return;
  }
  handshakes_->Accept(
      std::move(socket),
      {.wants_node = wants_node, .cluster_name = handshakes_->settings().node.cluster_name},
      [this](SecuredSocket secured) { Admit(std::move(secured)); });
}

void ClientConnections::Admit(SecuredSocket socket) {
  pb::Reason reason;
  if (handshakes_ != nullptr && socket.codec == nullptr && !handshakes_->settings().accepts_plain) {
    reason.set_code(pb::ERROR_CODE_PROTOCOL);
    reason.set_message(
        "this node speaks only TLS: set the client's authority, certificate and key options, or "
        "LOCKD_AUTHORITY, LOCKD_CERTIFICATE and LOCKD_KEY");
  } else if (socket.codec != nullptr && !socket.codec->peer().has_certificate &&
             handshakes_->settings().wants_client_certificates) {
    reason.set_code(pb::ERROR_CODE_PROTOCOL);
    reason.set_message(
        "this node serves only clients with a certificate: set the client's certificate and key "
        "options, or LOCKD_CERTIFICATE and LOCKD_KEY (to accept an access token alone, start lockd "
        "with --client-certificates optional)");
  }
  if (!reason.message().empty()) {
    Refuse(std::move(socket), reason);
    return;
  }
  const uint64_t id = next_id_++;
  if (!HasRoomFor(node::ConnectionRank::kNew)) provisional_.insert(id);
  node_->OnClientConnected(ConnectionId(id), CredentialsOf(socket));
  if (poller_ == nullptr) poller_ = std::make_shared<SocketPoller>(socket.socket.get_executor());
  auto connection = std::make_shared<FrameConnection>(
      std::move(socket.socket), id, limits_.connection, read_buffer_, this, open_sockets_, poller_);
  connections_.emplace(id, connection);
  connection->Start(std::move(socket.codec), socket.early);
  on_input_();
}

node::Credentials ClientConnections::CredentialsOf(const SecuredSocket& socket) const {
  node::Credentials credentials{.address = RemoteAddressOf(socket.socket)};
  if (socket.codec == nullptr) return credentials;
  const tls::TlsPeer& peer = socket.codec->peer();
  const std::string cluster = peer.cluster_name();
  credentials.is_encrypted = true;
  credentials.SetNames(peer.common_name, peer.name);
  credentials.is_node =
      peer.is_node() && (cluster.empty() || cluster == handshakes_->settings().node.cluster_name);
  credentials.node_id = NodeId{peer.node_id()};
  return credentials;
}

void ClientConnections::Refuse(SecuredSocket socket, const pb::Reason& reason) {
  std::string bytes;
  AppendFrame(bytes, {.opcode = Opcode::kReason}, reason);
  auto connection = std::make_shared<FrameConnection>(
      std::move(socket.socket), 0, limits_.connection, read_buffer_, this, open_sockets_);
  connection->Start(std::move(socket.codec));
  if (connection->Send(bytes)) connection->CloseWhenSent();
}

size_t ClientConnections::RoomFor(node::ConnectionRank rank) const {
  const size_t undecided =
      provisional_.size() + (handshakes_ == nullptr ? 0 : handshakes_->in_progress());
  const size_t limit = limits_.ConnectionsFor(rank) + undecided;
  return limit - std::min(*open_sockets_, limit);
}

bool ClientConnections::HasRoomFor(node::ConnectionRank rank) const {
  return node_->admitted_channels() < RoomFor(rank);
}

void ClientConnections::ShareRoom() {
  using enum node::ConnectionRank;
  node_->SetConnectionRoom({.by_rank = {RoomFor(kNew), RoomFor(kSession), RoomFor(kHolder)},
                            .connections_max = limits_.connections_max});
}

void ClientConnections::RefuseAsFull(uint64_t id) {
  const node::ClientOutput output{.connection = ConnectionId(id),
                                  .bytes = node::FullNodeReason(limits_.connections_max),
                                  .close = true};
  Carry(output);
  node_->OnClientClosed(output.connection);
  on_input_();
}

void ClientConnections::Displace(uint64_t id) {
  const std::shared_ptr<FrameConnection> connection = connections_.at(id);
  RefuseAsFull(id);
  connection->Close();  // It must not linger.
}

// A crowd has dialled again meanwhile. Clients that have kept their connections give those dials up as
// soon as they get a reply, and the handshakes would only delay that and the heartbeats. But if many
// have closed their connections, they need their handshakes at once.
void ClientConnections::OnPause() {
  constexpr size_t kCrowdMin = 100;
  if (handshakes_ == nullptr || size() < kCrowdMin) return;
  handshakes_->HoldNewClients(std::chrono::milliseconds(500));
  closes_to_end_hold_ = size() / 20;
}

void ClientConnections::MakeRoom() {
  constexpr std::chrono::seconds kNewSpareAge{2};
  while (!spares_.empty() && *open_sockets_ + spares_.size() >= limits_.displacing_from()) {
    const auto [oldest, since] = *spares_.begin();
    const bool is_new = std::chrono::steady_clock::now() < since + kNewSpareAge;
    if (is_new && spares_.size() <= limits_.sockets_max() - limits_.displacing_from()) break;
    Displace(oldest);
  }
}

void ClientConnections::Forget(uint64_t id) {
  *open_sockets_ += spares_.erase(id);  // Its close subtracts it.
  connections_.erase(id);
  provisional_.erase(id);
}

void ClientConnections::ResumePaused() {
  while (const std::optional<ConnectionId> id = node_->NextClientToResume()) {
    if (node::IsChannel(*id)) {
      ShareRoom();
      if (!TryForConnection([&] { node_->ResumeChannel(*id); })) {
        node_->OnClientGarbage(*id, absl::InternalError("internal error; see the node's log"));
      }
      continue;
    }
    const auto found = connections_.find(id->value());
    if (found == connections_.end()) continue;
    const std::shared_ptr<FrameConnection> connection = found->second;  // Resume may erase it.
    connection->Resume();
  }
}

void ClientConnections::Carry(const node::ClientOutput& output) {
  const auto found = connections_.find(output.connection.value());
  if (found == connections_.end()) return;  // went away in this very turn
  const std::shared_ptr<FrameConnection> connection = found->second;
  const bool sent = output.bytes.empty() || connection->Send(output.bytes);
  if (output.close) {
    Forget(connection->id());
    connection->CloseWhenSent();
  } else if (!sent) {
    Forget(connection->id());
    node_->OnClientClosed(output.connection);
    on_input_();
  }
}

void ClientConnections::CloseAll() {
  *open_sockets_ += std::exchange(spares_, {}).size();
  for (auto& [id, connection] : connections_) connection->Close();
  connections_.clear();
  provisional_.clear();
}

void ClientConnections::AppendTo(FrameConnections* all) const {
  for (const auto& [id, connection] : connections_) all->emplace_back(connection);
}

void ClientConnections::OnConnectionFrame(FrameConnection& connection, const FrameView& frame) {
  const uint64_t id = connection.id();
  const bool is_hello = frame.header.opcode == Opcode::kHello;
  if (!is_hello && !spares_.empty() && spares_.erase(id) > 0) {
    if (!HasRoomFor(node::ConnectionRank::kNew)) provisional_.insert(id);
    ++*open_sockets_;
  }
  if (provisional_.contains(id) && !node::NeedsNoRank(frame.header.opcode)) {
    if (!HasRoomFor(node::RankOfRequest(frame, node_->database()))) {
      RefuseAsFull(id);
      return;
    }
    provisional_.erase(id);
  }
  node_->OnClientFrame(ConnectionId(id), frame);
  if (is_hello && node_->IsSpareClient(ConnectionId(id)) &&
      spares_.emplace(id, std::chrono::steady_clock::now()).second) {
    provisional_.erase(id);
    --*open_sockets_;
  }
  on_input_();
}

void ClientConnections::OnConnectionPartial(FrameConnection& connection) {
  node_->OnClientPartial(ConnectionId(connection.id()));
  on_input_();
}

void ClientConnections::OnConnectionGarbage(FrameConnection& connection,
                                            const absl::Status& error) {
  node_->OnClientGarbage(ConnectionId(connection.id()), error);
  on_input_();
}

void ClientConnections::OnConnectionClosed(FrameConnection& connection) {
  const ConnectionId id(connection.id());
  if (closes_to_end_hold_ > 0 && --closes_to_end_hold_ == 0) handshakes_->HoldNewClients({});
  Forget(connection.id());
  node_->OnClientClosed(id);
  on_input_();
}

void ClientConnections::OnConnectionUntrusted(FrameConnection& connection,
                                              const absl::Status& why) {
  node_->OnClientUntrusted(ConnectionId(connection.id()),
                           absl::StrCat("this client ", why.message()));
  on_input_();
}

bool ClientConnections::AdmitsInput(FrameConnection& connection) {
  if (node_->AdmitsClientInput(ConnectionId(connection.id()))) return true;
  on_input_();  // Only an iteration resumes the connection.
  return false;
}

size_t ClientConnections::FrameBytesMax(FrameConnection& connection) {
  return node_->ClientFrameBytesMax(ConnectionId(connection.id()));
}

}  // namespace lockd::net
