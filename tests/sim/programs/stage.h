// Stage: what the programs of a run share: the cluster, its faults and the random generator.
//
// The programs also share one thread. A program yields to the others by calling `meanwhile`.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_PROGRAMS_STAGE_H_
#define LOCKD_TESTS_SIM_PROGRAMS_STAGE_H_

#include <chrono>
#include <cstdint>
#include <functional>

#include <lockd/blocking_client.h>
#include <lockd/testing/fake_cluster.h>
#include "protocol/base/random.h"
#include "tests/sim/programs/programs.h"

namespace lockd::sim {

struct Stage {
  static constexpr std::chrono::milliseconds kTtl{4'000};

  explicit Stage(uint64_t seed) : random(seed) {}

  std::chrono::milliseconds UpTo(std::chrono::milliseconds most) {
    return std::chrono::milliseconds(random.Between(0, static_cast<uint64_t>(most.count())));
  }
  void Heal() {
    cluster.RestartNodes();
    cluster.DelayAnswers({});
    cluster.SetUnreachable(false);
  }

  Random random;
  testing::FakeCluster cluster{3};
  BlockingClient client{cluster.client_options()};
  std::function<void()> meanwhile;
  ProgramCounts counts;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_PROGRAMS_STAGE_H_
