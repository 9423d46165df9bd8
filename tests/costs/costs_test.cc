// Counts what acquires and releases cost the nodes. budgets.py runs the `Costs` tests in callgrind.
#include <cstddef>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/base/policy.h"
#include "tests/costs/steady_cluster.h"

namespace lockd::costs {

// Returns how many of the checks succeed. budgets.py counts the instructions of this function.
[[gnu::noinline]] int CheckNames(const Rights& rights, const std::vector<std::string>& names) {
  int allowed = 0;
  for (const std::string& name : names) {
    allowed += rights.Allow(Verb::kRead, name) ? 1 : 0;
    allowed += rights.AllowSome(Verb::kRead, name) ? 1 : 0;
  }
  return allowed;
}

namespace {

constexpr int kCounted = 50;  // cycles of two entries

SteadyCluster CountCycles(size_t locks, size_t warm_up_locks) {
  SteadyCluster cluster;
  // Warm up until all reused buffers have reached their final size.
  for (int i = 0; i < 20; ++i) cluster.Cycle(warm_up_locks);
  for (int i = 0; i < 5; ++i) cluster.Cycle(locks);
  cluster.BeginCounting();
  for (int i = 0; i < kCounted; ++i) cluster.Cycle(locks);
  return cluster;
}

// Both runs have the same number of entries, but the second has 44,800 more commands.
TEST(Allocations, ACommandMakesNone) {
  const Allocations few = CountCycles(64, 512).allocations();
  const Allocations many = CountCycles(512, 512).allocations();
  constexpr uint64_t kBuffersThatStillGrow = 10;
  EXPECT_LE(many.leader, few.leader + kBuffersThatStillGrow);
  EXPECT_LE(many.followers, few.followers + kBuffersThatStillGrow);
}

// An entry allocates its payload, copies for the disk and the followers, and one-element lists.
TEST(Allocations, AnEntryMakesFew) {
  const Allocations all = CountCycles(1, 1).allocations();
  const double leader = static_cast<double>(all.leader) / (2 * kCounted);
  const double follower = static_cast<double>(all.followers) / (4 * kCounted);
  std::cout << "[ measured ] " << leader << " on the leader, " << follower << " on a follower\n";
  EXPECT_LE(leader, 15);
  EXPECT_LE(follower, 14);
}

// A write does not wait until a large entry is applied.
TEST(Costs, OfManyAtOnce) {
  EXPECT_EQ(CountCycles(512, 512).delayed_writes(), 0U);
}

// A small entry does not get its own loop iteration.
TEST(Costs, OfOneAtATime) {
  EXPECT_GT(CountCycles(1, 1).delayed_writes(), 0U);
}

// Checks 1,000 names, twice each, against 1,000 prefixes. Half of the names are readable.
TEST(Costs, OfPrefixChecks) {
  Policy policy{.rules = {{{"reader"}, {Verb::kRead}, {}}}};
  std::vector<std::string> names;
  for (int i = 0; i < 1'000; ++i) {
    policy.rules[0].names.push_back(absl::StrCat("team", 2 * i, "/"));
    names.push_back(absl::StrCat("team", i, "/orders"));
  }
  EXPECT_EQ(CheckNames(Rights(policy, "reader"), names), 1'000);
}

}  // namespace
}  // namespace lockd::costs
