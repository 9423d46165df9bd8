#include "server/node/peers/peer_delays.h"

#include <gtest/gtest.h>

namespace lockd::node {
namespace {

PeerDelays DelaysOfNode(NodeId node, int64_t heartbeat_ms) {
  NodeOptions options;
  options.node_id = node;
  options.heartbeat_ms = heartbeat_ms;
  return PeerDelays(options);
}

// The settings differ while an operator changes them one node at a time.
TEST(PeerDelays, ExpectsProbesAtTheSendersInterval) {
  PeerDelays quick = DelaysOfNode(NodeId{1}, 50);
  PeerDelays slow = DelaysOfNode(NodeId{2}, 500);
  LocalTime now;
  for (int step = 0; step < 300; ++step) {
    now = AddMs(now, 100);
    slow.OnTime(now);
    if (slow.TakeDue()) quick.OnProbe(NodeId{2}, slow.ProbeFor(NodeId{1}));
    quick.OnTime(now);
    ASSERT_NE(quick.LastProbeOf(NodeId{2}), nullptr) << step;
  }

  quick.OnTime(AddMs(now, 7'000));
  EXPECT_EQ(quick.LastProbeOf(NodeId{2}), nullptr);
}

}  // namespace
}  // namespace lockd::node
