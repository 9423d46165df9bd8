// LastingFault: a fault that does not heal, during which the cluster must make progress.
//
// Each of the billion seeds from kFirstSeed on has one such fault, and uses the default timeouts. The seeds take the
// kinds in turn, and draw the delays. All bounds follow from those delays. At first the fault is the
// only one. Then passing faults join it, from which the cluster must recover while it lasts.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_LASTING_FAULT_H_
#define LOCKD_TESTS_SIM_LASTING_FAULT_H_

#include <cstdint>

#include "tests/sim/convergence.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_node.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class LastingFault {
 public:
  static constexpr uint64_t kFirstSeed = 1'000'000'000;

  enum class Kind : uint8_t {
    kSlowDisks,
    kUnevenDisks,
    kSlowLinks,
    kUnevenLinks,
    kSlowDisksAndLinks,
    kAllStarved,
    // The remaining kinds affect only the leader.
    kStarvedLeader,
    kFarLeader,
    kLargeFramesLost,
    kClientsCutOff,
    kCount,
  };

  [[nodiscard]] static Swarm SwarmOf(uint64_t seed);

  LastingFault(Convergence::Run run, uint64_t seed);

  // Injects the fault and checks the progress. Fails through LOCKD_CHECK.
  void Demand();

 private:
  struct Plan {
    Kind kind = Kind::kSlowDisks;
    Time sync = 0;        // the mean of the slowest disk
    Time round_trip = 0;  // of the slowest link

    // Returns the longest time for a message whose reply waits for two writes.
    [[nodiscard]] Time step() const { return round_trip + 3 * sync; }
  };
  [[nodiscard]] static Plan PlanOf(uint64_t seed);

  void Inject(SimNode& leader);
  void InjectBetween(const SimNode& from, const SimNode& to, bool has_leader);
  void Starve(SimNode& node);
  [[nodiscard]] Time DrawUpTo(Time most);

  void DemandFailover();
  void DemandGrants();
  void DemandExpiry();
  void DemandRecovery();

  const Convergence::Run run_;
  const Plan plan_;
  bool is_over_ = false;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_LASTING_FAULT_H_
