#include "tests/sim/sim_network.h"

#include <gmock/gmock.h>

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "protocol/frame.h"
#include "protocol/raft.pb.h"

namespace lockd::sim {
namespace {

class RecordingHost : public Host {
 public:
  void OnDialed(LinkId /*link*/) override {}
  void OnDialFailed(LinkId /*link*/, bool /*refused*/) override {}
  void OnAccepted(LinkId /*link*/, bool /*is_peer_port*/) override {}
  void OnBytes(LinkId /*link*/, std::string bytes) override { frames.push_back(std::move(bytes)); }
  void OnLinkClosed(LinkId /*link*/) override {}

  std::vector<std::string> frames;
};

std::string FrameWith(Opcode opcode) {
  std::string frame;
  AppendFrame(frame, {.opcode = opcode, .flags = 0, .group = {}, .request_id = 0}, pb::PeerProbe());
  return frame;
}

TEST(SimNetwork, ReplaysNoFrameThatWasMeantForAnotherVersion) {
  Swarm swarm;
  swarm.rates[static_cast<size_t>(Fault::kFrameReplayed)] = 100'000;
  FaultBook faults(swarm, /*seed=*/1, Omissions());
  Scheduler scheduler;
  SimNetwork network(&scheduler, /*seed=*/1, &faults);
  const HostId sender(1);
  const HostId receiver(2);
  RecordingHost hosts[2];
  for (const HostId id : {sender, receiver}) {
    network.AddHost(id, &hosts[id.value() - 1]);
    network.SetUp(id, true);
  }
  const auto settle = [&scheduler] {
    for (const Time end = scheduler.now() + kSeconds; scheduler.RunNext(end);) continue;
  };
  const LinkId old_link = network.Dial(sender, receiver, /*is_peer_port=*/true);
  settle();

  // The sender has not noticed the restart yet.
  network.SetUp(receiver, false);
  network.ForgetFramesOf(receiver);
  network.SetUp(receiver, true);
  network.Send(old_link, sender, FrameWith(Opcode::kProbe));

  const LinkId new_link = network.Dial(sender, receiver, /*is_peer_port=*/true);
  settle();
  const std::string known = FrameWith(Opcode::kPolicyOverride);
  network.Send(new_link, sender, known + known);
  settle();
  EXPECT_THAT(hosts[1].frames, ::testing::ElementsAre(known, known, known));
}

}  // namespace
}  // namespace lockd::sim
