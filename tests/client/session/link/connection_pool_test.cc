// What is particular to the pool of the C++ client. tests/client/pool has the cases that all
// languages share.
#include "client/session/link/connection_pool.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "protocol/client_messages.h"
#include "protocol/frame.h"

namespace lockd::client {
namespace {

constexpr uint64_t kAllFeatures =
    kClientFeatureRelay | kClientFeatureLeaderPoll | kClientFeatureSpare;

// The endpoint is "1", and the address of each node is its id.
class ConnectionPoolTest : public testing::Test {
 protected:
  void Start(bool has_standbys) {
    options_.endpoints = {"1"};
    options_.has_standbys = has_standbys;
    pool_.emplace(options_, 1, actions_, errors_).Start(now_);
    pool_->set_patience(1'000 * kNanosPerMilli, 2'000 * kNanosPerMilli);
    Pass(0);
  }
  void SetMembers(const std::vector<std::string>& addresses) {
    std::vector<ConnectionPool::Member> members;
    members.reserve(addresses.size());
    for (const std::string& each : addresses) members.push_back({NodeId{members.size() + 1}, each});
    pool_->OnMembers(now_, members, {NodeId{1}, ""});
    Pass(0);
  }
  void Pass(int64_t ms) {
    now_ = AddMs(now_, ms);
    pool_->OnTime(now_);
    for (const Dial& dial : std::exchange(actions_.dial, {})) dials_[dial.address] = dial.link;
  }
  std::optional<ConnectionPool::Found> Hello(uint64_t node, uint64_t leader,
                                             uint64_t features = kAllFeatures) {
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(1);
    hello.set_feature_level(6);
    hello.set_cluster_id(5);
    hello.set_features(features);
    hello.set_node_id(node);
    hello.mutable_leader()->set_node_id(leader);
    hello.mutable_leader()->set_client_address(leader == 0 ? "" : std::to_string(leader));
    std::string bytes;
    AppendFrame(bytes, {.opcode = Opcode::kHello, .flags = kFlagReply}, hello);
    const LinkId link = dials_.at(std::to_string(node));
    std::ignore = pool_->OnConnected(now_, link, {});
    return pool_->OnBytes(now_, link, bytes);
  }

  FinderOptions options_;
  LinkActions actions_;
  EndpointErrors errors_;
  std::optional<ConnectionPool> pool_;
  LocalTime now_{1'000'000'000};
  std::map<std::string, LinkId> dials_;  // the last one of each address
};

TEST_F(ConnectionPoolTest, ANodeWhoseClusterHasNotFormedIsUsedIfNoOtherDialIsOpen) {
  Start(/*has_standbys=*/false);
  EXPECT_TRUE(Hello(1, /*leader=*/0, kClientFeatureRelay));
}

TEST_F(ConnectionPoolTest, ReportsWhereASearchHasEndedAndHowLongTheHandshakeTook) {
  Start(/*has_standbys=*/false);
  Pass(100);
  const std::optional<ConnectionPool::Found> found = Hello(1, /*leader=*/1);
  EXPECT_EQ(found.value_or(ConnectionPool::Found()).handshake_ns, 100 * kNanosPerMilli);
  EXPECT_EQ(pool_->found_endpoint(), "1");
}

TEST_F(ConnectionPoolTest, LearnsOnlyAddressesAndOnlyAFew) {
  Start(/*has_standbys=*/false);
  const std::string too_long(1'000, 'x');
  std::vector<std::string> members = {"", too_long};
  for (int i = 0; i < 1'000; ++i) members.push_back(std::to_string(i));
  SetMembers(members);
  pool_->Search(now_, {.hint = too_long});
  Pass(60'000);
  EXPECT_EQ(dials_.size(), kLearnedMax - 2);
  EXPECT_FALSE(dials_.contains("") || dials_.contains(too_long));
}

TEST_F(ConnectionPoolTest, StandbysNeedNoBudgetAndOneThatHasAnnouncedALeaderIsUsedAtOnce) {
  Start(/*has_standbys=*/true);
  ASSERT_TRUE(Hello(1, /*leader=*/1));
  SetMembers({"1", "2", "3"});
  Pass(kSparePauseMsMin);
  EXPECT_FALSE(Hello(2, /*leader=*/1) || Hello(3, /*leader=*/1));
  EXPECT_TRUE(pool_->AwaitsNotice());

  EXPECT_FALSE(Hello(3, /*leader=*/3));
  EXPECT_FALSE(pool_->AwaitsNotice());
  const std::map<std::string, LinkId> before = dials_;
  pool_->Search(now_, {});
  Pass(options_.backoff_ms_min);
  EXPECT_EQ(actions_.poll.size(), 2u);
  EXPECT_TRUE(Hello(3, /*leader=*/3));
  EXPECT_EQ(dials_, before);
}

}  // namespace
}  // namespace lockd::client
