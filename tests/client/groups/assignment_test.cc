// Properties of the assignment of shards to members.
#include "client/groups/assignment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <lockd/shard_set.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/random.h"

namespace lockd::client {
namespace {

using Addresses = std::vector<std::string>;

Addresses Draw(Random& random, size_t count) {
  Addresses addresses;
  while (addresses.size() < count)
    addresses.push_back(absl::StrCat("10.0.", random.Below(256), ".", addresses.size(), ":8080"));
  return addresses;
}

Addresses Owners(const Addresses& addresses, uint32_t shards) {
  Addresses owners;
  for (const size_t owner : AssignShards(addresses, shards)) owners.push_back(addresses.at(owner));
  return owners;
}

// Returns the part of the shards that move when a member joins or leaves, over 100 sets of members.
double Moved(size_t members, uint32_t shards) {
  Random random(members);
  size_t moved = 0;
  for (int set = 0; set < 100; ++set) {
    Addresses addresses = Draw(random, members + 1);
    const Addresses with = Owners(addresses, shards);
    addresses.pop_back();
    const Addresses without = Owners(addresses, shards);
    for (uint32_t shard = 0; shard < shards; ++shard) moved += with[shard] != without[shard];
  }
  return static_cast<double>(moved) / 100 / shards;
}

TEST(Assignment, SharesDifferByAtMostOne) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    Addresses addresses = Draw(random, random.Between(1, 40));
    if (round % 3 == 0) addresses.resize(addresses.size() + 3, addresses.front());
    const auto shards = static_cast<uint32_t>(random.Between(1, round % 2 == 0 ? 50 : 2'000));
    std::vector<size_t> shares(addresses.size());
    for (const size_t owner : AssignShards(addresses, shards)) ++shares.at(owner);
    EXPECT_LE(std::ranges::max(shares) - std::ranges::min(shares), 1U) << "round " << round;
  }
}

TEST(Assignment, DoesNotDependOnTheOrderOfTheMembers) {
  Random random(2);
  Addresses addresses = Draw(random, 4);
  const Addresses first = Owners(addresses, 101);
  std::ranges::sort(addresses);
  do {
    EXPECT_EQ(Owners(addresses, 101), first);
  } while (std::ranges::next_permutation(addresses).found);
}

TEST(Assignment, FewShardsMoveBetweenTheMembersThatStay) {
  EXPECT_LE(Moved(3, 1'024), 1.05 / 4);
  EXPECT_LE(Moved(7, 1'024), 1.2 / 8);
  EXPECT_LE(Moved(3, 10'240), 1.02 / 4);
}

TEST(Assignment, MembersWithTheSameAddressKeepTheirShardsWhenAnotherJoins) {
  const std::vector<size_t> before = AssignShards({"", "", ""}, 1'024);
  const std::vector<size_t> after = AssignShards({"", "", "", ""}, 1'024);
  size_t moved = 0;
  for (size_t shard = 0; shard < before.size(); ++shard) moved += before[shard] != after[shard];
  EXPECT_LT(moved, 300U);
}

// Members and routers of different versions must agree.
TEST(Assignment, IsTheSameInEveryVersion) {
  EXPECT_THAT(AssignShards({"a", "b", "c"}, 9), ::testing::ElementsAre(0, 2, 1, 1, 2, 2, 0, 0, 1));
  EXPECT_EQ(ShardOf("123456789", 1'024), 0xe3069283 % 1'024);
  EXPECT_EQ(ShardName("orders/", 17), "orders/shards/17");
}

}  // namespace
}  // namespace lockd::client
