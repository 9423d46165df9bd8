#include "server/descriptor_budget.h"

#include <gtest/gtest.h>

namespace lockd {
namespace {

// N-07
TEST(DescriptorBudget, NeverHandsOutWhatLockdItselfNeeds) {
  for (uint64_t descriptors = kDescriptorsMin; descriptors < 3'000; ++descriptors) {
    const DescriptorBudget budget = ShareDescriptors(descriptors, 10'000);
    EXPECT_LE(budget.client_connections + budget.client_lingering + 3 * budget.peer_links,
              descriptors - kOwnDescriptors)
        << descriptors;
    EXPECT_GE(budget.peer_links, 8u) << "a cluster has up to nine nodes";
    EXPECT_GE(budget.client_connections, 32u);
  }
}

TEST(DescriptorBudget, TheHttpPortHasItsShare) {
  for (uint64_t descriptors = kDescriptorsMin; descriptors < 3'000; ++descriptors) {
    const DescriptorBudget budget = ShareDescriptors(descriptors, 10'000, /*has_http_port=*/true);
    EXPECT_LE(budget.client_connections + budget.client_lingering + 3 * budget.peer_links +
                  budget.http_connections,
              descriptors - kOwnDescriptors)
        << descriptors;
    EXPECT_GE(budget.http_connections, 8u);
    EXPECT_GE(budget.client_connections, 24u);
  }
  EXPECT_EQ(ShareDescriptors(1'000'000, 10'000).http_connections, 0u);
}

TEST(DescriptorBudget, TheApiPortAndTheClientPortShareWhatIsLeft) {
  for (uint64_t descriptors = kDescriptorsMin; descriptors < 20'000; descriptors += 7) {
    const DescriptorBudget budget = ShareDescriptors(descriptors, 10'000, true, 8'192);
    EXPECT_LE(budget.client_connections + budget.client_lingering + 3 * budget.peer_links +
                  budget.http_connections + budget.api_connections + budget.api_spare +
                  budget.client_reserve,
              descriptors - kOwnDescriptors)
        << descriptors;
    EXPECT_GE(budget.api_connections, 10u);
    EXPECT_GE(budget.client_connections, budget.api_connections);
  }
  EXPECT_EQ(ShareDescriptors(20'000, 10'000, true, 8'192).api_connections, 8'192u);
  EXPECT_EQ(ShareDescriptors(20'000, 10'000, true, 8'192).client_connections, 10'000u);
  EXPECT_GT(ShareDescriptors(1'024, 10, false, 8'192).api_connections, 600u);
}

TEST(DescriptorBudget, GivesWhatIsWantedWhenThereIsEnough) {
  const DescriptorBudget budget = ShareDescriptors(1'000'000, 10'000);
  EXPECT_EQ(budget.client_connections, 10'000u);
  EXPECT_EQ(budget.client_reserve, 10'000u);
  EXPECT_EQ(budget.client_lingering, 64u);
  EXPECT_EQ(budget.peer_links, 64u);
}

}  // namespace
}  // namespace lockd
