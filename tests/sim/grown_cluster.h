// GrownCluster: a cluster grows from one node, and a member restarts with an empty disk and its old
// flags. If that is the first node, it founds a second cluster, which must serve no client. Some new
// members are first started without --join, and must be able to join with an empty disk afterwards.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_GROWN_CLUSTER_H_
#define LOCKD_TESTS_SIM_GROWN_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "tests/sim/convergence.h"
#include "tests/sim/stranger.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class GrownCluster {
 public:
  static constexpr uint64_t kFirstSeed = 5'000'000'000;

  [[nodiscard]] static Swarm SwarmOf(uint64_t seed);

  GrownCluster(Convergence::Run run, Stranger& stranger)
      : run_(std::move(run)), stranger_(stranger) {}

  // The checks of clients and reads fail the run if a second cluster serves.
  void Demand();

 private:
  void Add(SimNode& joiner, const SimNode& contact);
  void Wipe(SimNode& victim);
  // Restarts clients, so that they know no cluster id, and members.
  void Churn();
  // Sends an operator's request to all nodes, until `done` returns true.
  void Insist(const std::function<void(HostId)>& ask, const std::function<bool()>& done);

  const Convergence::Run run_;
  Stranger& stranger_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_GROWN_CLUSTER_H_
