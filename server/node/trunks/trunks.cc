#include "server/node/trunks/trunks.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace lockd::node {

Trunks::Trunks(NodeContext& context, Peers& peers, Health& health, Clients& clients)
    : context_(context),
      peers_(peers),
      health_(health),
      links_(context, peers,
             [this](const Trunk& trunk) {
               trunk.is_dialed() ? outbound_.OnTrunkEnded(trunk) : inbound_.OnTrunkEnded(trunk);
             }),
      inbound_(context, clients),
      outbound_(context, links_, clients.relays()) {}

bool Trunks::OnFrame(PeerLinkId link, const FrameView& frame) {
  Trunk* const trunk = links_.Find(link);
  if (trunk == nullptr) {
    if (frame.header.opcode == Opcode::kHello) links_.OnPeerHello();
    if (frame.header.opcode != Opcode::kTrunkHello) return false;
    const std::optional<LinkSecurity> security = peers_.links().GiveUpNewLink(link);
    if (security) links_.Accept(link, *security, frame);
    return security.has_value();
  }
  may_have_output_ = true;
  if (!links_.OnFrame(*trunk, frame)) return true;
  const auto arrivals = trunk->multiplexer.Receive(frame.payload);
  if (!arrivals.ok()) return OnBroken(link, std::string(arrivals.status().message()));
  for (const Multiplexer::Arrival& arrival : *arrivals) {
    trunk->is_dialed() ? outbound_.OnArrival(arrival) : inbound_.OnArrival(*trunk, arrival);
  }
  return true;
}

bool Trunks::OnBroken(PeerLinkId link, std::string error) {
  Trunk* const trunk = links_.Find(link);
  if (trunk != nullptr) links_.End(*trunk, std::move(error));
  return trunk != nullptr;
}

void Trunks::Housekeep() {
  if (!links_.Housekeep()) return;
  may_have_output_ = true;
  health_.reported().Set("cannot_forward", links_.problem());
}

void Trunks::CarryChannels(NodeActions* actions) {
  may_have_output_ = false;
  const uint64_t dropped = context_.metrics.Get("trunk_channels_dropped");
  std::erase_if(actions->relays, [this](const RelayOutput& each) { return outbound_.Carry(each); });
  std::erase_if(actions->clients, [this](const ClientOutput& each) {
    if (IsChannel(each.connection)) inbound_.Carry(each);
    return IsChannel(each.connection);
  });
  links_.Flush(&actions->peers);
  // The other parts learn of a dropped channel in the next loop iteration.
  if (inbound_.ResumeReads() || context_.metrics.Get("trunk_channels_dropped") != dropped)
    actions->next_wakeup = context_.now;
}

}  // namespace lockd::node
