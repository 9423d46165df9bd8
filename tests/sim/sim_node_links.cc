// The connections of a simulated node. This replaces the sockets of server/net.
#include <algorithm>
#include <string>
#include <utility>

#include "protocol/base/check.h"
#include "server/node/peers/dial_policy.h"
#include "tests/sim/sim_node.h"

namespace lockd::sim {

void SimNode::CancelDial(NodeId peer, bool is_trunk) {
  const auto unanswered =
      std::find_if(connections_.begin(), connections_.end(), [&](const auto& entry) {
        return entry.second.is_peer && entry.second.is_dialling &&
               entry.second.dialled_peer == peer && entry.second.is_trunk == is_trunk;
      });
  if (unanswered != connections_.end()) Drop(unanswered->first);
}

void SimNode::Dial(const node::PeerDial& dial) {
  const node::LinkTimeouts timeouts = node::LinkTimeoutsFor(options_.swarm.election_ms_max);
  CancelDial(dial.peer, /*is_trunk=*/false);
  const LinkId link =
      network_->Dial(options_.host, HostOf(dial.address), true, timeouts.dial_ms * kMillis,
                     node::DialRoundsFor(timeouts.dial_ms));
  Connection& connection = connections_[link];
  connection.is_peer = true;
  connection.dialled_peer = dial.peer;
  connection.is_dialling = true;
}

void SimNode::DialTrunk(const node::TrunkDial& dial) {
  CancelDial(dial.peer, /*is_trunk=*/true);
  const LinkId beside(dial.beside.value());
  const std::optional<HostId> peer = network_->OtherEnd(beside, options_.host);
  if (!connections_.contains(beside) || !peer.has_value()) {
    node_->OnTrunkDialFailed(dial.peer, "the link is closed");
    ScheduleTurn();
    return;
  }
  const int64_t dial_ms = node::LinkTimeoutsFor(options_.swarm.election_ms_max).dial_ms;
  Connection& connection = connections_[network_->DialTrunk(options_.host, *peer, dial_ms * kMillis,
                                                            node::DialRoundsFor(dial_ms))];
  connection.is_peer = connection.is_trunk = connection.is_dialling = true;
  connection.dialled_peer = dial.peer;
}

void SimNode::ProbeAddresses() {
  const Time timeout = node::LinkTimeoutsFor(options_.swarm.election_ms_max).silence_ms * kMillis;
  for (const node::ProbeTarget& target : node_->ProbeTargets()) {
    if (target.client_address.empty() || !probed_.insert(target.node_id).second) continue;
    network_->Probe(options_.host, HostOf(target.client_address), timeout,
                    [this, life = life_, peer = target.node_id](const char* error) {
                      if (life != life_) return;
                      InProcess([this, peer, error] {
                        probed_.erase(peer);
                        node_->OnAddressProbed(peer, error);
                      });
                    });
  }
  InProcessAfter(node::kAddressProbeIntervalMs * kMillis, [this] { ProbeAddresses(); });
}

void SimNode::CarryRelay(node::RelayOutput output) {
  if (!output.address.empty()) {
    const HostId leader = HostOf(output.address);
    const LinkId link = output.beside.is_zero() ? network_->Dial(options_.host, leader, false)
                                                : network_->DialRelay(options_.host, leader);
    Connection& connection = connections_[link];
    connection.relay = output.relay;
    connection.is_dialling = true;
    connection.decoder.set_frame_bytes_max(kClientFrameBytesMax);
  }
  const auto found =
      std::find_if(connections_.begin(), connections_.end(),
                   [&output](const auto& entry) { return entry.second.relay == output.relay; });
  if (found == connections_.end()) return;  // lost since the node decided this
  if (output.close) {
    Drop(found->first);
  } else if (found->second.is_dialling) {
    found->second.unsent += output.bytes;
  } else {
    network_->Send(found->first, options_.host, std::move(output.bytes));
  }
}

void SimNode::LoseRelay(LinkId link) {
  const node::RelayId relay = connections_.at(link).relay;
  Drop(link);
  node_->OnRelayClosed(relay);
}

void SimNode::OnDialed(LinkId link) {
  InProcess([this, link] {
    const auto found = connections_.find(link);
    if (found == connections_.end()) return;
    found->second.is_dialling = false;
    if (!found->second.relay.is_zero()) {
      network_->Send(link, options_.host, std::exchange(found->second.unsent, {}));
      return;
    }
    if (found->second.is_trunk) {
      node_->OnTrunkDialed(found->second.dialled_peer, node::PeerLinkId(link.value()));
    } else {
      node_->OnPeerDialed(found->second.dialled_peer, node::PeerLinkId(link.value()));
    }
    ScheduleTurn();
  });
}

void SimNode::OnDialFailed(LinkId link, bool refused) {
  InProcess([this, link, refused] {
    const auto found = connections_.find(link);
    if (found == connections_.end()) return;
    if (!found->second.relay.is_zero()) {
      LoseRelay(link);
    } else {
      if (found->second.is_trunk) {
        node_->OnTrunkDialFailed(found->second.dialled_peer, refused ? "refused" : "timed out");
      } else if (refused) {
        node_->OnPeerRefused(found->second.dialled_peer);
      } else {
        node_->OnPeerUnreachable(found->second.dialled_peer);
      }
      Drop(link);
    }
    ScheduleTurn();
  });
}

void SimNode::OnAccepted(LinkId link, bool is_peer_port) {
  InProcess([this, link, is_peer_port] {
    Connection& connection = connections_[link];
    connection.is_peer = is_peer_port;
    if (is_peer_port) {
      node_->OnPeerAccepted(node::PeerLinkId(link.value()));
    } else {
      node_->OnClientConnected(node::ConnectionId(link.value()));
    }
    ScheduleTurn();
  });
}

void SimNode::OnBytes(LinkId link, std::string bytes) {
  InProcess([this, link, bytes = std::move(bytes)] {
    const auto found = connections_.find(link);
    if (found == connections_.end()) return;
    found->second.decoder.Feed(bytes);
    if (found->second.relay.is_zero()) {
      DeliverFrames(link);
    } else {
      DeliverRelayed(link);
    }
    ScheduleTurn();
  });
}

void SimNode::DeliverFrames(LinkId link) {
  Connection& connection = connections_.at(link);
  const node::PeerLinkId peer_link(link.value());
  const node::ConnectionId client(link.value());
  while (true) {
    connection.decoder.set_frame_bytes_max(connection.is_peer ? node_->PeerFrameBytesMax(peer_link)
                                                              : node_->ClientFrameBytesMax(client));
    FrameView frame;
    const FrameDecoder::Result result = connection.decoder.Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) {
      if (connection.decoder.buffered_bytes() == 0) return;
      if (connection.is_peer) {
        node_->OnPeerPartial(peer_link);
      } else {
        node_->OnClientPartial(client);
      }
      return;
    }
    if (result != FrameDecoder::Result::kFrame) {
      const absl::Status error = connection.decoder.status();
      if (connection.is_peer) {
        node_->OnPeerGarbage(peer_link, error);
      } else {
        node_->OnClientGarbage(client, error);
      }
      return;
    }
    if (connection.is_peer) {
      node_->OnPeerFrame(peer_link, frame);
    } else {
      node_->OnClientFrame(client, frame);
    }
  }
}

void SimNode::DeliverRelayed(LinkId link) {
  Connection& connection = connections_.at(link);
  FrameView frame;
  FrameDecoder::Result result = FrameDecoder::Result::kNeedMore;
  while ((result = connection.decoder.Next(&frame)) == FrameDecoder::Result::kFrame) {
    node_->OnRelayFrame(connection.relay, frame);
  }
  if (result == FrameDecoder::Result::kError) LoseRelay(link);
}

void SimNode::OnLinkClosed(LinkId link) {
  InProcess([this, link] {
    const auto found = connections_.find(link);
    if (found == connections_.end()) return;
    if (!found->second.relay.is_zero()) {
      LoseRelay(link);
    } else {
      const bool is_peer = found->second.is_peer;
      Drop(link);
      if (is_peer) {
        node_->OnPeerClosed(node::PeerLinkId(link.value()));
      } else {
        node_->OnClientClosed(node::ConnectionId(link.value()));
      }
    }
    ScheduleTurn();
  });
}

node::ConnectionId SimNode::ConnectGuest(std::shared_ptr<Guest> guest) {
  if (is_stopping_) guest->OnStop();
  guests_.emplace(++last_guest_, std::move(guest));
  node_->OnClientConnected(last_guest_);
  return last_guest_;
}

void SimNode::SendAsGuest(node::ConnectionId connection, const FrameView& frame) {
  if (guests_.contains(connection)) node_->OnClientFrame(connection, frame);
  ScheduleTurn();
}

void SimNode::CloseGuest(node::ConnectionId connection) {
  if (guests_.erase(connection) > 0) node_->OnClientClosed(connection);
  ScheduleTurn();
}

void SimNode::Drop(LinkId link) {
  network_->Close(link, options_.host);
  connections_.erase(link);
}

}  // namespace lockd::sim
