// What acquires and releases cost the nodes, counted. budgets.py runs two of these
// under callgrind.
#include <cstddef>
#include <iostream>

#include "gtest/gtest.h"
#include "tests/costs/steady_cluster.h"

namespace lockd::costs {
namespace {

constexpr int kCounted = 50;  // cycles of two entries

SteadyCluster CountCycles(size_t locks, size_t warm_up_locks) {
  SteadyCluster cluster;
  // Until all that keeps its memory has enough of it.
  for (int i = 0; i < 20; ++i) cluster.Cycle(warm_up_locks);
  for (int i = 0; i < 5; ++i) cluster.Cycle(locks);
  cluster.BeginCounting();
  for (int i = 0; i < kCounted; ++i) cluster.Cycle(locks);
  return cluster;
}

// The same entries, with 44,800 commands more in them.
TEST(Allocations, ACommandMakesNone) {
  const Allocations few = CountCycles(64, 512).allocations();
  const Allocations many = CountCycles(512, 512).allocations();
  constexpr uint64_t kBuffersThatStillGrow = 10;
  EXPECT_LE(many.leader, few.leader + kBuffersThatStillGrow);
  EXPECT_LE(many.followers, few.followers + kBuffersThatStillGrow);
}

// Its payload, the copies of it for disk and followers, and lists of one element.
TEST(Allocations, AnEntryMakesFew) {
  const Allocations all = CountCycles(1, 1).allocations();
  const double leader = static_cast<double>(all.leader) / (2 * kCounted);
  const double follower = static_cast<double>(all.followers) / (4 * kCounted);
  std::cout << "[ measured ] " << leader << " on the leader, " << follower << " on a follower\n";
  EXPECT_LE(leader, 26);
  EXPECT_LE(follower, 14);
}

// A write does not wait until a large entry is applied.
TEST(Costs, OfManyAtOnce) {
  EXPECT_EQ(CountCycles(512, 512).delayed_writes(), 0U);
}

// A small entry gets no turn of its own.
TEST(Costs, OfOneAtATime) {
  EXPECT_GT(CountCycles(1, 1).delayed_writes(), 0U);
}

}  // namespace
}  // namespace lockd::costs
