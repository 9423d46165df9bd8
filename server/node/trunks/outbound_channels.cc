#include "server/node/trunks/outbound_channels.h"

#include <vector>

#include "protocol/base/reach.h"

namespace lockd::node {

bool OutboundChannels::Carry(const RelayOutput& output) {
  const RelayId id = output.relay;
  if (Trunk* const trunk = output.address.empty() ? nullptr : links_.TrunkTo(output.leader)) {
    if (trunk->state != Trunk::State::kUp) LOCKD_REACH(kChannelAwaitsTrunk);
    trunk->multiplexer.Open(id);
    channels_.emplace(id, Channel{.trunk = trunk});
  }
  const auto found = channels_.find(id);
  if (found == channels_.end()) return false;
  Multiplexer& multiplexer = found->second.trunk->multiplexer;
  if (output.close) {
    multiplexer.Close(id);
    channels_.erase(found);
    return true;
  }
  multiplexer.Send(id, output.bytes);
  for (const RelayId dropped : multiplexer.TakeDropped()) {
    context_.metrics.Add("trunk_channels_dropped");
    Lose(dropped);
  }
  return true;
}

void OutboundChannels::OnArrival(const Multiplexer::Arrival& arrival) {
  const auto found = channels_.find(arrival.channel);
  if (found == channels_.end()) return;
  Channel& channel = found->second;
  channel.trunk->multiplexer.Consume(arrival.channel, arrival.data.size());
  channel.decoder.Feed(arrival.data);
  FrameView frame;
  while (channel.decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
    relays_.OnFrame(arrival.channel, frame);
  }
  if (arrival.closes || !channel.decoder.status().ok()) Lose(arrival.channel);
}

void OutboundChannels::OnTrunkEnded(const Trunk& trunk) {
  std::vector<RelayId> ended;
  for (const auto& [id, channel] : channels_) {
    if (channel.trunk == &trunk) ended.push_back(id);
  }
  for (const RelayId id : ended) Lose(id);
}

void OutboundChannels::Lose(RelayId id) {
  channels_.at(id).trunk->multiplexer.Close(id);
  channels_.erase(id);
  relays_.OnClosed(id);
}

}  // namespace lockd::node
