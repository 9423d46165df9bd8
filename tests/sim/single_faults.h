// SingleFaults: one fault at a time, none of which may cost a client its locks.
//
// Each seed from kFirstSeed on uses the default timeouts. Half of its clients are behind a balancer.
// In turn, the seeds have no special node, a distant one, or one behind a firewall, throughout.
// A client with spares that can reach all nodes must survive a failover without a handshake.
// A failover may cost no stream between nodes, except the trunks of the node that has failed.
// At the end, the trunks to the leader break, stall and are flooded.
// The seeds from kFirstCountingSeed on instead limit the connections that a failover costs.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SINGLE_FAULTS_H_
#define LOCKD_TESTS_SIM_SINGLE_FAULTS_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "tests/sim/convergence.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_flooder.h"
#include "tests/sim/sim_node.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class SingleFaults {
 public:
  static constexpr uint64_t kFirstSeed = 2'000'000'000;
  static constexpr uint64_t kFirstCountingSeed = 3'000'000'000;

  [[nodiscard]] static Swarm SwarmOf(uint64_t seed);

  // `flooder` must outlive this object.
  SingleFaults(Convergence::Run run, SimFlooder& flooder, uint64_t seed);

  // Injects the faults and checks the cluster after each. Fails through LOCKD_CHECK.
  void Demand();

 private:
  enum class Special : uint8_t { kNone, kFar, kFirewalled, kCount };
  enum class Kind : uint8_t {
    kCrash,
    kFreeze,
    kSilence,
    kRestart,
    // The remaining kinds choose their own victims.
    kClusterFreeze,
    kClusterSilence,
    kSlowLeaders,
    kCount,
    kNoLeader,  // only with the long TTL of a counting seed
  };

  struct Stream {
    HostId from;
    HostId to;
    bool is_trunk = false;
  };

  void SurviveRandomFaults();
  void Survive(Kind kind);
  // Requires that all clients have the same sessions after `fault` as before.
  void KeepSessions(const char* name, const std::function<void()>& fault);
  void CheckStreamsBetweenNodes(Kind kind, const SimNode& victim) const;
  void SurviveTrunkFaults();
  void BreakTrunks();
  void StallTrunks();
  void FloodTrunk();
  // Requires that so many floods through a follower get all their replies from the leader.
  void DemandRelays(const char* after, uint64_t floods, uint64_t requests);
  // Returns a follower that clients can reach.
  [[nodiscard]] HostId FollowerHost() const;
  [[nodiscard]] bool IsNode(HostId host) const { return host.value() <= run_.nodes.size(); }
  // Injects the fault while no client that needs no handshake can complete one.
  void InjectWithoutHandshakes(Kind kind, SimNode& victim);
  // Checks the handshakes for each client that the nodes would count with TLS.
  void LimitHandshakes(Kind kind, size_t per_client_max);
  // Returns when the fault is over.
  void Inject(Kind kind, SimNode& victim);
  // Slows down all links of one node, or of none if `slow` is null.
  void SetLatencies(const SimNode* slow);
  // Waits for a leader that is not the special node, and then until the cluster has settled.
  void AwaitGoodLeader();

  const Convergence::Run run_;
  SimFlooder& flooder_;
  const bool is_counting_;
  const Special special_;
  SimNode& special_node_;        // unless special_ is kNone
  std::vector<Stream> streams_;  // established since the current fault began
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SINGLE_FAULTS_H_
