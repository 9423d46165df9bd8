#include "server/node/trunks/inbound_channels.h"

#include "server/node/clients/connection_rank.h"

namespace lockd::node {

void InboundChannels::OnArrival(Trunk& trunk, const Multiplexer::Arrival& arrival) {
  if (arrival.opens) Open(trunk, arrival.channel);
  const auto found = connection_of_.find({trunk.peer, arrival.channel});
  if (found == connection_of_.end()) return;
  Channel& channel = channels_.at(found->second);
  channel.decoder.Feed(arrival.data);
  Queue(found->second, channel);
  if (arrival.closes) OnEnded(trunk.peer, arrival.channel);
}

void InboundChannels::Open(Trunk& trunk, RelayId id) {
  const ConnectionId connection = ++last_connection_;
  channels_.emplace(connection, Channel{.trunk = &trunk, .id = id});
  connection_of_.emplace(std::pair(trunk.peer, id), connection);
  const bool is_tls = trunk.security == LinkSecurity::kTls;
  clients_.links().OnConnected(connection, {.address = trunk.address,
                                            .is_encrypted = is_tls,
                                            .is_node = is_tls,
                                            .node_id = trunk.peer,
                                            .is_channel = true});
}

bool InboundChannels::Admit(ConnectionId connection, Channel& channel, ConnectionRank rank) {
  if (admitted_ >= room_.For(rank)) return false;
  channel.place = Place::kAdmitted;
  provisional_.erase(connection);
  ++admitted_;
  return true;
}

// The oldest provisional channel gives way, so that idle ones keep no holder out.
void InboundChannels::MakeProvisional(ConnectionId connection, Channel& channel) {
  channel.place = Place::kProvisional;
  provisional_.insert(connection);
  if (admitted_ + provisional_.size() > room_.For(ConnectionRank::kHolder)) {
    RefuseAsFull(*provisional_.begin());
  }
}

// The channel leaves at once, because its place may be needed in this loop iteration.
void InboundChannels::RefuseAsFull(ConnectionId connection) {
  if (const Channel& channel = channels_.at(connection); channel.trunk != nullptr) {
    channel.trunk->multiplexer.Send(channel.id, FullNodeReason(room_.connections_max));
    channel.trunk->multiplexer.Close(channel.id);
  }
  Forget(connection);
  clients_.OnClosed(connection);
}

void InboundChannels::Queue(ConnectionId connection, Channel& channel) {
  if (!std::exchange(channel.is_queued, true)) clients_.intake().Pause(connection);
}

void InboundChannels::Resume(ConnectionId connection,
                             absl::FunctionRef<void(const FrameView&)> deliver) {
  const auto found = channels_.find(connection);
  if (found == channels_.end()) return;
  Channel& channel = found->second;
  if (channel.place == Place::kUndecided && !Admit(connection, channel, ConnectionRank::kNew)) {
    MakeProvisional(connection, channel);
  }
  ClientLinks& links = clients_.links();
  FrameView frame;
  // `channel` exists while the connection is open. If the node refuses it, Carry forgets it.
  while (links.IsOpen(connection)) {
    if (channel.decoder.buffered_bytes() > 0 && !clients_.intake().Admits(connection)) return;
    channel.decoder.set_frame_bytes_max(links.FrameBytesMax(connection));
    const FrameDecoder::Result result = channel.decoder.Next(&frame);
    if (result == FrameDecoder::Result::kError) {
      links.Refuse(connection, pb::ERROR_CODE_PROTOCOL, channel.decoder.status().message());
    } else if (result == FrameDecoder::Result::kFrame) {
      if (channel.trunk != nullptr) {
        channel.trunk->multiplexer.Consume(channel.id, kFrameHeaderBytes + frame.payload.size());
      }
      const bool has_place = channel.place == Place::kAdmitted ||
                             NeedsNoRank(frame.header.opcode) ||
                             Admit(connection, channel, RankOfRequest(frame, *context_.database));
      has_place ? deliver(frame) : RefuseAsFull(connection);
    } else if (channel.trunk == nullptr) {
      Forget(connection);
      clients_.OnClosed(connection);
    } else {
      channel.is_queued = false;
      return;
    }
  }
}

void InboundChannels::Carry(const ClientOutput& output) {
  const auto found = channels_.find(output.connection);
  if (found == channels_.end()) return;
  Trunk* const trunk = found->second.trunk;
  const RelayId id = found->second.id;
  if (output.close) Forget(output.connection);
  if (trunk == nullptr) return;
  trunk->multiplexer.Send(id, output.bytes);
  if (output.close) trunk->multiplexer.Close(id);
  if (trunk->multiplexer.WaitingBytesOf(id) > Multiplexer::kPromptBytesMax) {
    congested_.insert(output.connection);
    clients_.reads().Pause(output.connection);
  }
  for (const RelayId dropped : trunk->multiplexer.TakeDropped()) {
    context_.metrics.Add("trunk_channels_dropped");
    OnEnded(trunk->peer, dropped);
  }
}

bool InboundChannels::ResumeReads() {
  const size_t resumed = absl::erase_if(congested_, [this](ConnectionId connection) {
    const Channel& channel = channels_.at(connection);
    if (channel.trunk == nullptr || channel.trunk->multiplexer.WaitingBytesOf(channel.id) > 0)
      return false;
    clients_.reads().Resume(connection);
    return true;
  });
  return resumed > 0 && clients_.reads().has_work();
}

void InboundChannels::OnEnded(NodeId peer, RelayId id) {
  const auto ended = connection_of_.extract({peer, id});
  if (ended.empty()) return;
  Channel& channel = channels_.at(ended.mapped());
  channel.trunk = nullptr;
  Queue(ended.mapped(), channel);
}

void InboundChannels::OnTrunkEnded(const Trunk& trunk) {
  while (true) {
    const auto next = connection_of_.lower_bound({trunk.peer, RelayId{0}});
    if (next == connection_of_.end() || next->first.first != trunk.peer) return;
    OnEnded(trunk.peer, next->first.second);
  }
}

void InboundChannels::Forget(ConnectionId connection) {
  const Channel& channel = channels_.at(connection);
  if (channel.trunk != nullptr) connection_of_.erase({channel.trunk->peer, channel.id});
  if (channel.place == Place::kAdmitted) --admitted_;
  provisional_.erase(connection);
  if (congested_.erase(connection) > 0) clients_.reads().Resume(connection);
  channels_.erase(connection);
}

}  // namespace lockd::node
