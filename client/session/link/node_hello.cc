#include "client/session/link/node_hello.h"

#include "client/session/replies.h"
#include "protocol/client_messages.h"
#include "protocol/opcode.h"

namespace lockd::client {

std::optional<NodeHello> ParseHello(const FrameView& frame) {
  pb::ServerHello hello;
  if (frame.header.opcode != Opcode::kHello || !frame.header.group.is_zero() ||
      !Parse(frame, &hello) || hello.magic() != kClientMagic) {
    return std::nullopt;
  }
  const pb::LeaderHint& leader = hello.leader();
  const bool follows = leader.node_id() != 0 && leader.node_id() != hello.node_id();
  const auto has = [&hello](uint64_t features) { return (hello.features() & features) != 0; };
  return NodeHello{.version = hello.version(),
                   .has_feature_level = hello.feature_level() != 0,
                   .cluster_id = ClusterId(hello.cluster_id()),
                   .node = NodeId{hello.node_id()},
                   .leader = NodeId{leader.node_id()},
                   .leader_address = follows ? leader.client_address() : "",
                   .offers_relay = has(kClientFeatureRelay),
                   .offers_poll = has(kClientFeatureLeaderPoll),
                   .is_spare = has(kClientFeatureSpare),
                   .requests_in_flight_max = hello.requests_in_flight_max(),
                   .open_index = hello.open_index(),
                   .principal = hello.principal()};
}

}  // namespace lockd::client
