// GoneCallers: no lock may stay with a caller that is gone (checks/caller_ledger.h).
//
// The seeds from kFirstSeed on have HTTP callers, and TTLs that are longer than the allowed time.
// That time counts only while the cluster is healthy, so each round has four steps:
//
//   1. Random faults occur, trunks and relays deliver late, and the nodes may lose each other.
//   2. The cluster is healthy, and must free the holds that no caller knows of.
//   3. Two clients stay away for a while, and return. Then all reconnect at once, and the leadership
//      moves, which may make no living waiter absent.
//   4. A client is killed, and must be passed over.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_GONE_CALLERS_H_
#define LOCKD_TESTS_SIM_GONE_CALLERS_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "tests/sim/checks/caller_ledger.h"
#include "tests/sim/convergence.h"
#include "tests/sim/sim_http_caller.h"
#include "tests/sim/stranger.h"

namespace lockd::sim {

class GoneCallers {
 public:
  static constexpr uint64_t kFirstSeed = 4'000'000'000;

  [[nodiscard]] static Swarm SwarmOf(uint64_t seed);

  // All arguments must outlive this object.
  GoneCallers(Convergence::Run run, const std::vector<std::unique_ptr<SimHttpCaller>>& callers,
              Stranger& stranger, CallerLedger& ledger)
      : run_(std::move(run)), callers_(callers), stranger_(stranger), ledger_(ledger) {}

  // Runs the rounds. Fails through LOCKD_CHECK.
  void Demand();

 private:
  void Disturb();
  void Recover();
  void SuspendClients();
  void MoveClients();
  void KillClient();

  // Lets this time pass, and checks the holds meanwhile.
  void Watch(Time time);
  [[nodiscard]] bool IsHealthy() const;
  [[nodiscard]] std::vector<state::LockView> Locks() const;
  void CheckHold(const state::LockView& hold);
  // Ignores the HTTP calls from before `since`, which a fault may have interrupted.
  void CheckPresence(Time since) const;

  const Convergence::Run run_;
  const std::vector<std::unique_ptr<SimHttpCaller>>& callers_;
  Stranger& stranger_;
  CallerLedger& ledger_;
  Time late_until_ = 0;  // when the last delayed bytes arrive
  Time back_at_ = 0;     // since then the cluster has been healthy in `term_`
  raft::Term term_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_GONE_CALLERS_H_
