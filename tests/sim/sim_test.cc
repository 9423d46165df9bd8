#include "tests/sim/simulation.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/sim/failing_seed.h"
#include "tests/sim/gone_callers.h"
#include "tests/sim/grown_cluster.h"
#include "tests/sim/lasting_fault.h"
#include "tests/sim/single_faults.h"

namespace lockd::sim {
namespace {

SimReport RunSeed(uint64_t seed) {
  const FailingSeed named(seed);
  return RunSimulation({.seed = seed});
}

TEST(Simulation, FirstSeedsKeepAllInvariantsAndConverge) {
  for (uint64_t seed = 1; seed <= 4; ++seed) EXPECT_GT(RunSeed(seed).grants, 100u) << seed;
}

TEST(Simulation, SlowProgressDuringLastingFaults) {
  for (uint64_t i = 0; i < 3 * static_cast<uint64_t>(LastingFault::Kind::kCount); ++i) {
    EXPECT_GT(RunSeed(LastingFault::kFirstSeed + i).grants, 10u) << i;
  }
}

TEST(Simulation, SlowNoSingleFaultCostsALock) {
  for (uint64_t i = 0; i < 12; ++i)
    EXPECT_GT(RunSeed(SingleFaults::kFirstSeed + i).grants, 100u) << i;
}

TEST(Simulation, SlowANodeThatLedSlowlyOnceSoonBecomesTheSuccessorAgain) {
  EXPECT_GT(RunSeed(SingleFaults::kFirstSeed + 27'001'189).grants, 100u);
}

TEST(Simulation, SlowAFailoverCostsFewHandshakes) {
  for (uint64_t i = 0; i < 8; ++i)
    EXPECT_GT(RunSeed(SingleFaults::kFirstCountingSeed + i).grants, 100u) << i;
}

TEST(Simulation, SlowNoLockStaysWithACallerThatIsGone) {
  SimReport sum;
  for (uint64_t i = 0; i < 12; ++i) sum.Add(RunSeed(GoneCallers::kFirstSeed + i));
  EXPECT_GT(sum.grants, 1'000u);
  EXPECT_GT(sum.marks[static_cast<size_t>(Reach::kAbsentWaiterReturns)], 0u);
  EXPECT_GT(sum.marks[static_cast<size_t>(Reach::kClientLossByOwnDeadline)], 0u);
}

TEST(Simulation, SlowAMemberWithAnEmptyDiskServesNoClient) {
  for (uint64_t i = 0; i < 12; ++i) EXPECT_GT(RunSeed(GrownCluster::kFirstSeed + i).grants, 50u);
}

// A fault that no run ever sees proves nothing.
TEST(Simulation, SlowEveryKindOfFaultIsInjected) {
  FaultCounts faults{};
  const auto is_missing = [&faults] { return std::count(faults.begin(), faults.end(), 0u) > 0; };
  // The rarest kind happens in one seed of fifteen.
  for (uint64_t seed = 101; seed <= 220 && is_missing(); ++seed) {
    const SimReport report = RunSeed(seed);
    for (size_t i = 0; i < kFaultCount; ++i) faults[i] += report.faults[i];
  }
  for (size_t i = 0; i < kFaultCount; ++i) {
    EXPECT_GT(faults[i], 0u) << "never injected: " << std::string(FaultName(static_cast<Fault>(i)));
  }
}

// In 1456, a leader appends an entry and steps down at once. In 1945, half of a wipe is undone.
TEST(Simulation, SlowTheChecksAcceptRareButCorrectRuns) {
  for (const uint64_t seed : {1456u, 1945u}) EXPECT_GT(RunSeed(seed).grants, 100u) << seed;
}

TEST(Simulation, TheSameSeedGivesTheSameRun) {
  for (const uint64_t seed : {3u, 14u}) {
    const SimReport first = RunSeed(seed);
    const SimReport second = RunSeed(seed);
    EXPECT_EQ(first.hash, second.hash) << seed;
    EXPECT_EQ(first.events, second.events) << seed;
  }
}

TEST(Simulation, SimpleClientsAreServedByNodesThatDoNotLead) {
  constexpr uint64_t kSeed = 24;
  ASSERT_GT(Swarm::Of(kSeed).simple_clients, 0u) << "see sim --list simple-client-crash";
  const SimReport report = RunSeed(kSeed);
  EXPECT_GT(report.marks[static_cast<size_t>(Reach::kRelayPassedOn)], 100u);
}

TEST(Simulation, SlowTrunksCarryFloodsAndFail) {
  SimReport sum;
  for (uint64_t seed = 1, runs = 0; runs < 3; ++seed) {
    const Swarm swarm = Swarm::Of(seed);
    if (!swarm.has(Fault::kClientsFlood) || !swarm.has(Fault::kTrunkStalled) ||
        swarm.output_bytes_max >= 128 * 1024) {
      continue;
    }
    sum.Add(RunSeed(seed));
    ++runs;
  }
  for (const Reach mark : {Reach::kChannelAwaitsTrunk, Reach::kTrunkCarriesBulk,
                           Reach::kTrunkStalls, Reach::kTrunkBreaksUnderChannels}) {
    EXPECT_GT(sum.marks[static_cast<size_t>(mark)], 0u) << static_cast<int>(mark);
  }
  EXPECT_GT(sum.channels_dropped, 0u);
}

TEST(Simulation, AWatcherGetsEvents) {
  uint64_t seed = 1;
  while (!Swarm::Of(seed).caches_and_elects) ++seed;
  EXPECT_GT(RunSeed(seed).watched_events, 100u) << seed;
}

TEST(Simulation, SlowAStoredLogIsRaised) {
  uint64_t seed = 1;
  while (Swarm::Of(seed).stored_level != 1) ++seed;
  EXPECT_GT(RunSeed(seed).marks[static_cast<size_t>(Reach::kStoredLevelRaised)], 0u) << seed;
}

TEST(Simulation, SlowAnUpgradeEndsWithARaise) {
  SimReport sum;
  for (const uint64_t seed : {1u, 5u, 14u, 23u}) sum.Add(RunSeed(seed));
  EXPECT_GT(sum.faults[static_cast<size_t>(Fault::kNodeUpgraded)], 8u);
  EXPECT_GT(sum.marks[static_cast<size_t>(Reach::kFeatureLevelRaised)], 0u);
}

// What is left out for shrinking is really left out, and only that.
TEST(Simulation, OmittedFaultsAndOperationsDoNotHappen) {
  const FailingSeed named(5);
  SimOptions options{.seed = 5};
  const SimReport whole = RunSimulation(options);
  options.omit_faults = Omissions({{0, UINT64_MAX}});
  options.omit_operations = Omissions({{10, UINT64_MAX}});
  const SimReport calm = RunSimulation(options);
  EXPECT_GT(whole.fault_occasions, 100u);
  for (const uint64_t count : calm.faults) EXPECT_EQ(count, 0u);
  EXPECT_EQ(calm.acquires, 10u);
  EXPECT_GT(whole.acquires, 100u);
}

}  // namespace
}  // namespace lockd::sim
