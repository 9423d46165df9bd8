// Convergence: the last phase of a run, after fault injection stops. It heals first a core of the
// nodes and then the rest, and requires progress within time limits (simulation.h).
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_CONVERGENCE_H_
#define LOCKD_TESTS_SIM_CONVERGENCE_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/random.h"
#include "tests/sim/client_process.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/log_checker.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_network.h"
#include "tests/sim/sim_node.h"
#include "tests/sim/sim_simple_client.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class Convergence {
 public:
  // The parts of a simulation. They must outlive this object.
  struct Run {
    const Swarm& swarm;
    Random& random;
    Scheduler& scheduler;
    SimNetwork& network;
    FaultBook& faults;
    const std::vector<std::unique_ptr<SimNode>>& nodes;
    const std::vector<std::unique_ptr<SimClient>>& clients;
    const std::vector<std::unique_ptr<SimSimpleClient>>& simple_clients;
    const std::vector<ClientProcess*>& all_clients;
    const LogChecker& log;
    // Runs until `done` returns true. Fails the run if that does not happen by `deadline`.
    std::function<void(Time deadline, const char* what, const std::function<bool()>& done)> await;
    std::function<void(SimNode&)> put_up_to_date;
    std::function<void(const std::string&)> trace;

    // Like `await`, with a deadline that is `time` from now.
    void Await(Time time, const char* what, const std::function<bool()>& done) const;
    void Wait(Time time) const;
    // Returns the node that serves in the highest term, or null.
    [[nodiscard]] SimNode* Leader() const;
    [[nodiscard]] raft::Term HighestTerm() const;
  };

  explicit Convergence(Run run) : run_(std::move(run)) {}

  void Demand();
  [[nodiscard]] bool IsHealed(const SimNode& node) const { return core_.contains(node.host()); }

 private:
  void HealCore();
  void HealRest();
  // Returns true if one healed node's log ends before the base of another's.
  [[nodiscard]] bool NeedsSnapshot() const;
  [[nodiscard]] const SimNode* Leader() const;
  [[nodiscard]] bool HasNobodyToAsk(const SimNode& node) const;
  [[nodiscard]] bool MembersAreSettled() const;
  [[nodiscard]] bool NothingIsLeft() const;
  // Returns true if every healed member has committed up to `commit`.
  [[nodiscard]] bool CoreHas(raft::Index commit) const;
  [[nodiscard]] bool AllReplicasAlike() const;
  void DemandNoChannels();

  const Run run_;
  std::set<HostId> core_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CONVERGENCE_H_
