#include "server/node/outbox.h"

namespace lockd::node {
namespace {

constexpr size_t kSpareBytesMax = 1024 * 1024;
// A larger one would mostly serve a few bytes.
constexpr size_t kOneSpareBytesMax = 128 * 1024;

}  // namespace

ClientOutput& Outbox::OfClient(ConnectionId connection) {
  std::vector<ClientOutput>& clients = actions_.clients;
  if (!clients.empty() && clients.back().connection == connection) return clients.back();
  const auto [place, is_new] = clients_.try_emplace(connection, clients.size());
  if (is_new) clients.push_back({.connection = connection, .bytes = TakeSpare(), .close = false});
  return clients[place->second];
}

PeerOutput& Outbox::OfPeer(PeerLinkId link) {
  for (PeerOutput& output : actions_.peers) {
    if (output.link == link) return output;
  }
  actions_.peers.push_back({.link = link, .bytes = TakeSpare(), .close = false});
  return actions_.peers.back();
}

std::string Outbox::TakeSpare() {
  if (spares_.empty()) return {};
  std::string spare = std::move(spares_.back());
  spares_.pop_back();
  spare_bytes_ -= spare.capacity();
  return spare;
}

void Outbox::KeepSpare(std::string* bytes) {
  const size_t capacity = bytes->capacity();
  const bool has_memory = capacity > std::string().capacity();
  if (!has_memory || capacity > kOneSpareBytesMax || spare_bytes_ + capacity > kSpareBytesMax)
    return;
  bytes->clear();
  spares_.push_back(std::move(*bytes));
  spare_bytes_ += capacity;
}

void Outbox::SendToClient(ConnectionId connection, const FrameHeader& header,
                          const google::protobuf::MessageLite& message) {
  ClientOutput& output = OfClient(connection);
  if (!output.close) AppendFrame(output.bytes, header, message);
}

void Outbox::SendToClient(ConnectionId connection, const FrameHeader& header,
                          absl::string_view payload) {
  ClientOutput& output = OfClient(connection);
  if (!output.close) AppendFrame(output.bytes, header, payload);
}

void Outbox::SendToRelay(RelayId relay, const FrameHeader& header, absl::string_view payload) {
  std::string frame;
  AppendFrame(frame, header, payload);
  actions_.relays.push_back({.relay = relay, .address = {}, .bytes = std::move(frame)});
}

void Outbox::PutFirst(ConnectionId connection) {
  const auto place = clients_.find(connection);
  if (place == clients_.end() || place->second == 0) return;
  std::vector<ClientOutput>& clients = actions_.clients;
  std::swap(clients.front(), clients[place->second]);
  std::swap(clients_.at(clients[place->second].connection), place->second);
}

void Outbox::CloseClient(ConnectionId connection) {
  OfClient(connection).close = true;
}

size_t Outbox::ClientBytes(ConnectionId connection) const {
  const auto place = clients_.find(connection);
  return place == clients_.end() ? 0 : actions_.clients[place->second].bytes.size();
}

void Outbox::SendToPeer(PeerLinkId link, const FrameHeader& header,
                        const google::protobuf::MessageLite& message) {
  PeerOutput& output = OfPeer(link);
  if (output.close) return;
  const size_t before = output.bytes.size();
  AppendFrame(output.bytes, header, message);
  peer_bytes_ += output.bytes.size() - before;
}

void Outbox::ClosePeer(PeerLinkId link) {
  OfPeer(link).close = true;
}

void Outbox::Die(Fatal fatal) {
  if (!actions_.fatal) actions_.fatal = std::move(fatal);
}

void Outbox::Take(LocalTime next_wakeup, NodeActions* actions) {
  for (ClientOutput& output : actions->clients) KeepSpare(&output.bytes);
  for (PeerOutput& output : actions->peers) KeepSpare(&output.bytes);
  const auto hand_over = [](auto& from, auto& to) {
    to.clear();
    to.swap(from);
  };
  auto& [clients, peers, dials, trunk_dials, relays, disk, snapshot_jobs, discards, notes, audit,
         fatal, has_stopped, wakeup] = *actions;
  hand_over(actions_.clients, clients);
  hand_over(actions_.peers, peers);
  hand_over(actions_.dials, dials);
  hand_over(actions_.trunk_dials, trunk_dials);
  hand_over(actions_.relays, relays);
  hand_over(actions_.disk, disk);
  hand_over(actions_.snapshot_jobs, snapshot_jobs);
  hand_over(actions_.discards, discards);
  hand_over(actions_.notes, notes);
  hand_over(actions_.audit, audit);
  fatal = actions_.fatal;  // a node that cannot go on says so again at every turn
  has_stopped = false;
  wakeup = next_wakeup;
  clients_.clear();
  peer_bytes_ = 0;
}

}  // namespace lockd::node
