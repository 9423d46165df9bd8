// Where the leadership goes if nodes are far apart or unusable. node_slow_disk_test.cc covers the disks.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class ChoiceOfLeader : public testing::Test {
 protected:
  ChoiceOfLeader() {
    env_.StartAll();
    first_ = env_.AwaitLeader();
    env_.RunFor(10'000);
    first_term_ = env_.node(first_).raft().term();
  }
  uint64_t Elections() { return env_.node(first_).raft().term() - first_term_; }
  void TransferTo(int node) {
    TestClient admin(env_, env_.leader());
    pb::TransferLeadershipRequest request;
    request.set_to_node_id(static_cast<uint64_t>(node));
    const uint32_t id = admin.Send(Opcode::kTransferLeadership, request);
    std::optional<Received> reply;
    EXPECT_TRUE(env_.RunUntil([&] { return (reply = admin.ReplyTo(id)).has_value(); }, 20'000));
    EXPECT_TRUE(reply && !reply->is_error() &&
                reply->As<pb::TransferLeadershipReply>().result() ==
                    pb::TRANSFER_RESULT_TRANSFERRED);
  }

  NodeEnv env_{3};
  int first_ = 0;
  raft::Term first_term_;
};

TEST_F(ChoiceOfLeader, AFarLeaderLeavesOnce) {
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(12'000);
  EXPECT_TRUE(env_.Noted(first_, "it reaches a majority in 150 ms"));
  env_.SetDistanceMs(first_, 0);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(ChoiceOfLeader, BriefSmallAndCommonDelaysMoveNothing) {
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(2'000);
  env_.SetDistanceMs(first_, 10);
  env_.RunFor(30'000);
  for (int id = 1; id <= 3; ++id) env_.SetDistanceMs(id, 40);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(ChoiceOfLeader, AFarLeaderStaysIfEveryMajorityNeedsIt) {
  env_.Crash(OtherThan(first_));
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(ChoiceOfLeader, ADelayThatFollowsTheLeadershipMovesItLessAndLessOften) {
  const auto elections_in = [this](int seconds) {
    const uint64_t before = Elections();
    for (int second = 0; second < seconds; ++second) {
      for (int id = 1; id <= 3; ++id) env_.SetDistanceMs(id, id == env_.leader() ? 40 : 0);
      env_.RunFor(1'000);
    }
    return Elections() - before;
  };
  EXPECT_EQ(elections_in(40), 2u);
  EXPECT_LE(elections_in(260), 6u);
  EXPECT_LE(elections_in(600), 3u);
}

TEST_F(ChoiceOfLeader, ANearNodeLeadsAgainWithinAMinuteOfItsSlowLinks) {
  const int far = OtherThan(first_);
  env_.SetDistanceMs(far, 25);
  const auto slow_down_the_leader = [this] {
    const int leader = env_.leader();
    env_.SetDistanceMs(leader, 150);
    env_.RunFor(12'000);
    env_.SetDistanceMs(leader, 0);
  };
  for (int round = 0; round < 2; ++round) {
    env_.RunFor(20'000);
    slow_down_the_leader();
    env_.RunFor(10'000);
    ASSERT_NE(env_.leader(), far);
    slow_down_the_leader();
    ASSERT_EQ(env_.leader(), far);
    const uint64_t before = Elections();
    env_.RunFor(45'000);
    EXPECT_NE(env_.leader(), far);
    EXPECT_EQ(Elections() - before, 1u);
  }
}

TEST_F(ChoiceOfLeader, AnOperatorsChoiceStandsUntilItGetsClearlyWorse) {
  const int far = OtherThan(first_);
  env_.SetDistanceMs(far, 30);
  env_.RunFor(10'000);
  TransferTo(far);
  env_.RunFor(60'000);
  EXPECT_EQ(env_.leader(), far);
  env_.SetDistanceMs(far, 100);
  env_.RunFor(15'000);
  EXPECT_TRUE(env_.Noted(far, "it reaches a majority in 200 ms"));
}

TEST_F(ChoiceOfLeader, AnOperatorCanConfirmAFarLeader) {
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(5'000);
  TransferTo(first_);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(ChoiceOfLeader, ATransferWaitsForSlowDisksAndLinks) {
  TestClient(env_, first_).Open(600'000);
  for (int id = 1; id <= 3; ++id) {
    env_.SetWriteMs(id, 1'000);
    env_.SetDistanceMs(id, 50);
  }
  env_.RunFor(10'000);
  TransferTo(OtherThan(first_));
  EXPECT_EQ(Elections(), 1u);
}

// A firewall passes only the peer port of one follower, in both directions.
class FirewalledFollower : public ChoiceOfLeader {
 protected:
  FirewalledFollower() {
    env_.ProbeThrice(first_, other_, "");
    env_.ProbeThrice(other_, first_, "");
    for (const int id : {first_, other_}) {
      env_.ProbeThrice(id, hidden_, "timed out");
      env_.ProbeThrice(hidden_, id, "timed out");
      env_.ProbeThrice(hidden_, id, "timed out");
    }
    env_.RunFor(2'000);
  }

  const int hidden_ = OtherThan(first_);
  const int other_ = OtherThan(first_, hidden_);
};

TEST_F(FirewalledFollower, GetsNoLeadershipWhileTheOtherFollowerIsDown) {
  env_.Crash(other_);
  env_.RunFor(30'000);
  TestClient admin(env_, first_);
  const auto reply = admin.Call<pb::TransferLeadershipReply>(Opcode::kTransferLeadership,
                                                             pb::TransferLeadershipRequest());
  EXPECT_EQ(reply.result(), pb::TRANSFER_RESULT_NOBODY);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(FirewalledFollower, IsNoWitnessAlthoughItHasOnceReachedTheLeader) {
  for (const char* error : {"", "timed out"}) {
    env_.ProbeThrice(hidden_, first_, error);
    env_.RunFor(1'000);
  }
  env_.Crash(other_);
  env_.RunFor(1'000);
  env_.Start(other_);
  env_.RunFor(1'000);
  env_.ProbeThrice(first_, other_, "");
  env_.RunFor(2'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(FirewalledFollower, IsNoWitnessIfItBeginsToFailWhileTheOtherFollowerIsDown) {
  env_.ProbeThrice(hidden_, first_, "");
  env_.RunFor(1'000);
  env_.Crash(other_);
  env_.ProbeThrice(hidden_, first_, "timed out");
  env_.RunFor(1'000);
  env_.Start(other_);
  env_.RunFor(1'000);
  env_.ProbeThrice(first_, other_, "");
  env_.RunFor(2'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(FirewalledFollower, DoesNotSucceedAStoppingLeader) {
  env_.node(first_).OnStop();
  env_.RunFor(1'000);
  EXPECT_EQ(env_.leader(), other_);
  EXPECT_FALSE(env_.Noted(hidden_, "elected leader"));
}

TEST_F(FirewalledFollower, PassesTheLeadershipOnEvenIfTheOnlyWitnessIsDown) {
  TransferTo(hidden_);
  env_.Crash(first_);
  env_.RunFor(2'000);
  EXPECT_EQ(env_.leader(), other_);
}

TEST_F(ChoiceOfLeader, DoesNotFallOnAFollowerThatNoticesItsNewFirewallFirst) {
  const int hidden = OtherThan(first_);
  env_.Crash(OtherThan(first_, hidden));
  env_.ProbeThrice(first_, hidden, "");
  env_.ProbeThrice(hidden, first_, "");
  env_.RunFor(1'000);
  env_.ProbeThrice(hidden, first_, "timed out");
  for (int probe = 0; probe < 6; ++probe) {
    env_.node(first_).OnAddressProbed(env_.options(hidden).node_id, "timed out");
    env_.RunFor(kAddressProbeIntervalMs);
  }
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(ChoiceOfLeader, NodesThatBecomeHiddenTogetherDoNotPassTheLeadershipBackAndForth) {
  const int other = OtherThan(first_);
  env_.Crash(OtherThan(first_, other));
  for (int round = 0; round < 10; ++round) {
    for (const char* error : {"", "timed out"}) {
      const uint64_t before = Elections();
      env_.ProbeThrice(first_, other, error);
      env_.ProbeThrice(other, first_, error);
      env_.RunFor(3'130);
      EXPECT_LE(Elections() - before, 2u);
    }
  }
}

TEST_F(ChoiceOfLeader, AFarLeaderLeavesOnlyForANodeThatIsKnownToBeReachable) {
  const int other = OtherThan(first_);
  env_.node(other).OnAddressProbed(env_.options(first_).node_id, "");
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 0u);
  env_.node(first_).OnAddressProbed(env_.options(other).node_id, "");
  env_.RunFor(10'000);
  EXPECT_EQ(env_.leader(), other);
}

TEST_F(ChoiceOfLeader, AFarLeaderLeavesIfTheNodesAreKeptOutOfTheClientsNetwork) {
  for (int id = 1; id <= 3; ++id) {
    env_.ProbeThrice(id, OtherThan(id), "timed out");
    env_.ProbeThrice(id, OtherThan(id, OtherThan(id)), "timed out");
  }
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 1u);
}

class Certificates : public ChoiceOfLeader {
 protected:
  static constexpr uint32_t kDay = 86'400;

  void Report(int id, uint32_t seconds) { env_.node(id).OnCertificateSeconds(seconds); }
  // `expired_` would otherwise be the first choice, because it has the lower id.
  void ExpireOneFollower() {
    Report(first_, kDay);
    Report(expired_, 0);
    Report(valid_, kDay);
    env_.RunFor(2'000);
  }

  const int expired_ = OtherThan(first_);
  const int valid_ = OtherThan(first_, expired_);
};

TEST_F(Certificates, AnExpiredLeaderLeavesOnlyForANodeThatReportsAnotherMinute) {
  Report(first_, 0);
  env_.RunFor(5'000);  // The others report nothing.
  Report(expired_, 0);
  Report(valid_, 59);
  env_.RunFor(5'000);
  EXPECT_EQ(Elections(), 0u);
  Report(valid_, 60);
  env_.RunFor(2'000);
  EXPECT_EQ(env_.leader(), valid_);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(Certificates, ASharedOneExpiresWithoutAnElectionWhicheverClockIsAhead) {
  for (const int skew : {-50, -3, 0, 3, 50}) {
    for (int left = 130; left > -70; --left) {
      for (int id = 1; id <= 3; ++id) {
        Report(id, static_cast<uint32_t>(std::max(left + (id == first_ ? skew : 0), 0)));
      }
      env_.RunFor(1'000);
    }
    for (int id = 1; id <= 3; ++id) Report(id, kDay);
  }
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(Certificates, NoOtherHandicapMovesTheLeadershipBetweenExpiredNodes) {
  for (int id = 1; id <= 3; ++id) Report(id, 0);
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(30'000);
  EXPECT_EQ(Elections(), 0u);
}

TEST_F(Certificates, AStoppingLeaderHandsOverAlthoughAllHaveExpired) {
  for (int id = 1; id <= 3; ++id) Report(id, 0);
  env_.RunFor(2'000);
  env_.node(first_).OnStop();
  env_.RunFor(50);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(Certificates, AFarLeaderPassesOverAnExpiredNode) {
  ExpireOneFollower();
  env_.SetDistanceMs(first_, 75);
  env_.RunFor(30'000);
  EXPECT_EQ(env_.leader(), valid_);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(Certificates, AStoppingLeaderPassesOverAnExpiredNode) {
  ExpireOneFollower();
  env_.node(first_).OnStop();
  env_.RunFor(1'000);
  EXPECT_EQ(env_.leader(), valid_);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(Certificates, AnExpiredNodeLetsTheOtherWinEachElection) {
  ExpireOneFollower();
  for (int round = 0; round < 20; ++round) {
    const int leader = env_.leader();
    env_.Crash(leader);
    env_.RunFor(2'000);
    env_.Start(leader);
    Report(leader, kDay);
    env_.RunFor(3'000);
  }
  EXPECT_FALSE(env_.Noted(expired_, "elected leader"));
}

TEST_F(Certificates, AnExpiredNodeThatMustWinPassesTheLeadershipOn) {
  ExpireOneFollower();
  env_.Cut(first_, valid_);
  TestClient(env_, first_).Open();  // Only the expired follower gets this entry.
  env_.Crash(first_);
  env_.RunFor(3'000);
  EXPECT_TRUE(env_.Noted(expired_, "elected leader"));
  EXPECT_EQ(env_.leader(), valid_);
}

TEST_F(Certificates, AnOperatorCanChooseANodeOnlyAfterItsRenewal) {
  ExpireOneFollower();
  pb::TransferLeadershipRequest request;
  request.set_to_node_id(static_cast<uint64_t>(expired_));
  EXPECT_EQ(TestClient(env_, first_).CallError(Opcode::kTransferLeadership, request).code(),
            pb::ERROR_CODE_INVALID_ARGUMENT);
  Report(expired_, kDay);
  env_.RunFor(2'000);
  TransferTo(expired_);
  env_.RunFor(10'000);
  EXPECT_EQ(Elections(), 1u);
}

}  // namespace
}  // namespace lockd::node
