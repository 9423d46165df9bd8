#include "tests/sim/grown_cluster.h"

#include <algorithm>
#include <cstddef>

#include "protocol/base/check.h"

namespace lockd::sim {

Swarm GrownCluster::SwarmOf(uint64_t seed) {
  Random random(seed);
  Swarm swarm;
  swarm.nodes = 1;
  swarm.spares = random.Between(3, 5);
  swarm.locks = random.Between(1, 3);
  swarm.ttl_ms = static_cast<int64_t>(random.Between(2'000, 6'000));
  if (random.Chance(1, 2)) swarm.snapshot_log_bytes = random.Between(4, 32) * 1024;
  return swarm;
}

void GrownCluster::Demand() {
  const size_t size = run_.nodes.size() - 1;
  for (size_t i = 1; i < size; ++i) Add(*run_.nodes[i], *run_.nodes[run_.random.Below(i)]);
  Churn();
  const size_t place = run_.random.Chance(2, 3) ? 0 : run_.random.Below(size);
  SimNode& victim = *run_.nodes[place];
  Wipe(victim);
  victim.Start();
  run_.Wait(kSeconds);
  Churn();
  Insist([&](HostId node) { stranger_.AskToRemove(node, victim.node_id()); },
         [&] { return !run_.log.IsMember(victim.node_id()); });
  Add(*run_.nodes.back(), *run_.nodes[(place + 1) % size]);
  Churn();
  victim.Retire();
}

void GrownCluster::Add(SimNode& joiner, const SimNode& contact) {
  const auto ask = [&](HostId node) {
    stranger_.AskToAdd(node, joiner.node_id(), joiner.peer_address());
  };
  if (run_.random.Chance(1, 3)) {
    Insist(ask, [&] { return run_.log.IsMember(joiner.node_id()); });
    joiner.StartAlone();
    run_.Wait(static_cast<Time>(run_.random.Between(20, 5'000)) * kMillis);
    Wipe(joiner);  // as its log advises
  }
  joiner.Join(contact.peer_address());
  const auto is_voter = [&joiner](const state::Member& member) {
    return member.node_id == joiner.node_id() && member.role == state::MemberRole::kVoter;
  };
  Insist(ask, [&] {
    return !joiner.is_wiped() && std::ranges::any_of(run_.log.reference().members(), is_voter);
  });
}

void GrownCluster::Wipe(SimNode& victim) {
  victim.Crash();
  LOCKD_CHECK(victim.DamageDisk(SimNode::Damage::kWiped), "the node has no log");
  run_.Wait(static_cast<Time>(run_.random.Between(20, 5'000)) * kMillis);
}

void GrownCluster::Churn() {
  for (int round = 0; round < 10; ++round) {
    SimClient& client = *run_.clients[run_.random.Below(run_.clients.size())];
    client.Crash();
    client.Start();
    SimNode& node = *run_.nodes[run_.random.Below(run_.nodes.size())];
    if (node.is_up() && !node.is_wiped() && run_.random.Chance(1, 3)) {
      node.Crash();
      node.Start();
    }
    run_.Wait(2 * kSeconds);
  }
}

void GrownCluster::Insist(const std::function<void(HostId)>& ask,
                          const std::function<bool()>& done) {
  for (int round = 0; !done(); ++round) {
    LOCKD_CHECK(round < 30, "Liveness: the members have not changed in time");
    for (const auto& node : run_.nodes) ask(node->host());
    run_.Wait(kSeconds);
  }
}

}  // namespace lockd::sim
