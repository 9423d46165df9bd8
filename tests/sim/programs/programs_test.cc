#include "tests/sim/programs/programs.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "absl/strings/numbers.h"
#include "tests/support/search_seed.h"

namespace lockd::sim {
namespace {

TEST(Programs, ASeedIsReplayed) {
  EXPECT_EQ(RunPrograms(1), RunPrograms(1));
}

// The mutation tests use these seeds as their control run. Set LOCKD_PROGRAM_SEEDS=N to try more.
TEST(Programs, SlowSeedsBreakNothingAndReachEverything) {
  uint64_t seeds = 100;
  if (const char* const asked = std::getenv("LOCKD_PROGRAM_SEEDS")) {
    ASSERT_TRUE(absl::SimpleAtoi(asked, &seeds));
  }
  ProgramCounts all;
  const uint64_t first = FirstSeed(1);
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    std::cerr << "seed " << seed << '\n';
    for (const auto& [kind, count] : RunPrograms(seed)) all[kind] += count;
  }
  for (const char* const kind :
       {"cached section", "section of several names", "shared section", "exclusive section",
        "section in a tree", "lost section", "lock taken away", "wait explained",
        "campaign repeated", "leader seen", "job done", "job already done", "job cut off"}) {
    EXPECT_GE(all[kind], 10U) << kind;
  }
}

}  // namespace
}  // namespace lockd::sim
