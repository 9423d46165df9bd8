// Tests the problems that need control of a node's disk, network or time, and the liveness of
// members. tests/server/node/health/problems_test.py provokes the other problems on real nodes.
#include "server/node/health/health.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "server/node/health/catch_up.h"
#include "server/node/health/limit_problems.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class NodeProblems : public ::testing::Test {
 protected:
  static constexpr int64_t kNoticedMs = 4'000;

  NodeProblems() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    first_ = OtherThan(leader_);
    second_ = OtherThan(leader_, first_);
    env_.RunFor(kNoticedMs);
  }

  pb::StatusReply Status(int id) {
    return TestClient(env_, id).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
  }
  // Returns the codes, with "!" appended to those that make the node unusable.
  std::vector<std::string> Codes(int id) {
    const pb::StatusReply status = Status(id);
    std::vector<std::string> codes;
    for (const pb::Problem& problem : status.problems()) {
      codes.push_back(problem.code() + (problem.is_unusable() ? "!" : ""));
    }
    return codes;
  }
  pb::MemberRecord SeenBy(int observer, int member) { return Status(observer).members(member - 1); }

  // Reports the same result for the client address of `member` on both other nodes.
  void Probe(int member, const std::string& error) {
    for (int id = 1; id <= 3; ++id) {
      if (id != member) env_.ProbeThrice(id, member, error);
    }
  }
  // Returns in how many of 100 looks, over 20 s, the node reports the problem.
  int CountReports(int id, const std::string& code) {
    int count = 0;
    for (int look = 0; look < 100; ++look) {
      env_.RunFor(200);
      count += static_cast<int>(std::ranges::count(Codes(id), code));
    }
    return count;
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int first_ = 0;
  int second_ = 0;
};

TEST_F(NodeProblems, EveryNodeOfAHealthyClusterSeesAllMembersAlive) {
  for (int observer = 1; observer <= 3; ++observer) {
    EXPECT_THAT(Codes(observer), IsEmpty());
    for (int member = 1; member <= 3; ++member) {
      EXPECT_EQ(SeenBy(observer, member).liveness(), pb::LIVENESS_UP);
      EXPECT_LE(SeenBy(observer, member).liveness_age_ms(), 2 * env_.options(1).heartbeat_ms);
    }
  }
}

TEST_F(NodeProblems, AFollowerSeesACrashAtOnceAndTheRestartToo) {
  env_.Crash(first_);
  env_.Settle();
  EXPECT_EQ(SeenBy(second_, first_).liveness(), pb::LIVENESS_DOWN);
  EXPECT_THAT(Codes(second_), ElementsAre("member_down"));
  env_.RunFor(kNoticedMs);
  env_.Start(first_);
  env_.RunFor(1'000);
  EXPECT_EQ(SeenBy(second_, first_).liveness(), pb::LIVENESS_UP);
}

TEST_F(NodeProblems, AMessageFromAMemberOutweighsTheLeadersReport) {
  env_.Cut(leader_, first_);
  env_.RunFor(kNoticedMs);
  // `first_` still asks `second_` for votes, which shows that it runs.
  EXPECT_EQ(SeenBy(second_, first_).liveness(), pb::LIVENESS_UP);
  EXPECT_EQ(SeenBy(leader_, first_).liveness(), pb::LIVENESS_DOWN);
  EXPECT_EQ(SeenBy(first_, second_).liveness(), pb::LIVENESS_UNKNOWN);
  EXPECT_THAT(Codes(first_), ElementsAre("no_leader!", "member_down"));
}

TEST_F(NodeProblems, ANodeThatIsCutOffIsUnusableAndTheOthersAreNot) {
  env_.Isolate(first_);
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(first_), ElementsAre("no_majority!", "member_down"));
  EXPECT_THAT(Codes(leader_), ElementsAre("member_down"));
  env_.Rejoin(first_);
  env_.RunFor(kNoticedMs);
  for (int id = 1; id <= 3; ++id) EXPECT_THAT(Codes(id), IsEmpty());
}

// The followers still answer heartbeats, so the leader stays in office and confirms reads.
TEST_F(NodeProblems, ALeaderWhoseFollowersCannotWriteIsUnusable) {
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open(600'000);
  env_.HoldDisk(first_);
  env_.RunFor(3'500);
  EXPECT_THAT(Codes(first_), ElementsAre("disk_stalled"));
  EXPECT_THAT(Codes(leader_), IsEmpty());

  env_.HoldDisk(second_);
  client.Send(Opcode::kAcquire, TestClient::AcquireOf(session, "a", 0));
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(leader_), ElementsAre("commits_stalled!", "member_stalled"));

  env_.ReleaseDisk(first_);
  env_.ReleaseDisk(second_);
  env_.RunFor(500);
  for (int id = 1; id <= 3; ++id) EXPECT_THAT(Codes(id), IsEmpty());
}

TEST_F(NodeProblems, TheLeaderNamesAFollowerThatLags) {
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open(3'600'000);
  env_.HoldDisk(first_);
  for (uint64_t entry = 0; entry <= Health::kLagEntriesMax; ++entry) {
    client.Release(session, "not held", 1);
  }
  const pb::StatusReply status = Status(leader_);
  ASSERT_EQ(status.problems_size(), 1);
  EXPECT_EQ(status.problems(0).code(), "member_lagging");
  EXPECT_THAT(status.problems(0).message(), HasSubstr(absl::StrCat("node ", first_, " is 100")));
}

TEST_F(NodeProblems, AFollowerWithoutProgressStaysReportedWhileItsLinkComesAndGoes) {
  env_.HoldDisk(first_);
  TestClient(env_, leader_).Open(600'000);
  env_.RunFor(6'000);
  EXPECT_THAT(Codes(first_), Contains("catching_up!"));
  for (int round = 0; round < 5; ++round) {
    env_.Cut(leader_, first_);
    env_.RunFor(1'000);
    EXPECT_THAT(Codes(leader_), Contains("member_stalled"));
    env_.Heal(leader_, first_);
    env_.RunFor(1'000);
    EXPECT_THAT(Codes(leader_), ElementsAre("member_stalled"));
  }
  EXPECT_EQ(env_.CountNotes(leader_, "member_stalled"), 1);
}

TEST_F(NodeProblems, ADeadFollowerIsNotStalled) {
  TestClient(env_, leader_).Open(600'000);
  env_.Crash(first_);
  env_.RunFor(20'000);
  env_.Start(first_);
  env_.RunFor(kNoticedMs);
  EXPECT_FALSE(env_.Noted(leader_, "member_stalled"));
}

TEST_F(NodeProblems, AVerySlowDiskIsReportedWithoutGaps) {
  TestClient(env_, leader_).Open(600'000);
  env_.SetWriteMs(first_, 1'500);
  ASSERT_TRUE(env_.RunUntil([&] { return env_.Noted(first_, "the disk is slow"); }, 20'000));
  EXPECT_EQ(CountReports(first_, "disk_slow"), 100);
  EXPECT_FALSE(env_.Noted(first_, "no longer slow"));
  EXPECT_FALSE(env_.Noted(leader_, "member_stalled"));
}

TEST_F(NodeProblems, AProblemThatReturnsStaysUntilItsCauseIsLongGone) {
  for (int round = 0; round < 3; ++round) {
    env_.node(leader_).problems().Set("connection_limit_near", "9 of 10");
    env_.RunFor(1'000);
    env_.node(leader_).problems().Clear("connection_limit_near");
    env_.RunFor(5'000);
    EXPECT_EQ(Codes(leader_).empty(), round == 0);
  }
  env_.RunFor(5'000);
  EXPECT_THAT(Codes(leader_), IsEmpty());
}

TEST_F(NodeProblems, TheLeaderWarnsIfAFailoverWouldNeedASlowVoter) {
  TestClient(env_, leader_).Open(600'000);
  env_.SetWriteMs(first_, 80);
  EXPECT_EQ(CountReports(leader_, "failover_slow"), 0);
  env_.SetWriteMs(first_, 250);
  env_.RunFor(kNoticedMs);
  EXPECT_EQ(CountReports(leader_, "failover_slow"), 100);
  env_.SetWriteMs(first_, 0);
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(leader_), IsEmpty());
}

TEST_F(NodeProblems, RoundTripsOfATenthOfASecondAreNoProblem) {
  TestClient(env_, leader_).Open(600'000);
  for (const int node : {leader_, first_, second_}) env_.SetDistanceMs(node, 30);
  env_.RunFor(kNoticedMs);
  EXPECT_EQ(CountReports(leader_, "failover_slow"), 0);
}

TEST_F(NodeProblems, AnIdleClusterForgetsItsSlowSyncs) {
  TestClient(env_, leader_).Open(10'000);
  env_.SetWriteMs(first_, 250);
  env_.RunFor(kNoticedMs);
  EXPECT_GT(CountReports(leader_, "failover_slow"), 0);
  env_.RunFor(180'000);  // The session expires and is forgotten, which ends all writes.
  EXPECT_EQ(CountReports(leader_, "failover_slow"), 0);
}

TEST_F(NodeProblems, AHiddenLeaderLeavesForAReachableNodeUnlessClientsFloodIt) {
  Probe(first_, "refused");
  Probe(second_, "");
  env_.node(leader_).OnClientPortOverload();
  Probe(leader_, "timed out");
  env_.RunFor(9'000);
  EXPECT_EQ(env_.leader(), leader_);
  env_.RunFor(1'500);
  EXPECT_EQ(env_.leader(), second_);
  EXPECT_FALSE(env_.Noted(first_, "elected leader"));
}

TEST_F(NodeProblems, ALeaderStaysIfOnePeerReachesItsClientAddress) {
  for (int id = 1; id <= 3; ++id) Probe(id, "");
  env_.ProbeThrice(first_, leader_, "refused");
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(first_), ElementsAre("address_unreachable"));
  EXPECT_THAT(Codes(leader_), IsEmpty());
  EXPECT_EQ(env_.leader(), leader_);
}

TEST_F(NodeProblems, TwoFailedProbesInARowMayBePacketLoss) {
  for (int round = 0; round < 2; ++round) {
    for (int id = 1; id <= 3; ++id) Probe(id, "");
    for (const int id : {first_, second_, first_, second_}) {
      env_.node(id).OnAddressProbed(env_.options(leader_).node_id, "timed out");
    }
    env_.RunFor(kNoticedMs);
    EXPECT_THAT(Codes(first_), IsEmpty());
    EXPECT_EQ(env_.leader(), leader_);
  }
}

TEST_F(NodeProblems, NodesThatNeverReachAnyClientAddressReportItAndKeepTheirLeader) {
  for (const int id : {leader_, first_, second_}) {
    Probe(id, "timed out");
    env_.RunFor(40'000);
  }
  for (int id = 1; id <= 3; ++id) EXPECT_THAT(Codes(id), ElementsAre("address_unreachable"));
  EXPECT_FALSE(env_.Noted(leader_, "transferring leadership"));
}

TEST_F(NodeProblems, ARestartedFollowerIsUnusableUntilItHasCaughtUp) {
  env_.Crash(first_);
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open(3'600'000);
  for (int entry = 0; entry < 400; ++entry) {
    client.Release(session, std::string(kLockNameBytesMax, 'n'), 1);
  }
  // A new leader sends only one append until the follower replies, which its disk prevents.
  env_.Crash(leader_);
  env_.Start(leader_);
  ASSERT_NE(env_.AwaitLeader(), 0);
  env_.Start(first_);
  env_.HoldDisk(first_);
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(first_), Contains("catching_up!"));
  EXPECT_THAT(Codes(second_), IsEmpty());
  env_.ReleaseDisk(first_);
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(first_), IsEmpty());
}

TEST(CatchingUp, OnlyALastingLagCountsOnceTheFollowerHasCaughtUp) {
  CatchUp catch_up;
  LocalTime now;
  raft::Index commit(10'000);
  raft::Index applied(0);
  // The leader commits 4,000 entries a second. Returns how many samples report a lag.
  const auto run = [&](int samples, uint64_t applied_per_sample) {
    int behind = 0;
    for (int i = 0; i < samples; ++i) {
      now = AddMs(now, 250);
      commit = commit + 1'000;
      applied = std::min(applied + applied_per_sample, commit - 500);
      raft::Message message;
      message.body.emplace<raft::AppendRequest>().commit = commit;
      catch_up.OnMessage(message);
      catch_up.Sample(now, applied, applied);
      behind += catch_up.EntriesBehind(applied, applied) > 0 ? 1 : 0;
    }
    return behind;
  };
  EXPECT_EQ(run(40, 1'000), 40) << "it has just started, and does not gain on the leader";
  EXPECT_LT(run(10, 100'000), 4);
  EXPECT_EQ(run(40, 1'000), 0) << "it always lacks 500 entries";
  EXPECT_EQ(run(12, 0) + run(10, 100'000), 0) << "a pause of 3 s";
  EXPECT_GT(run(40, 0), 15);
  EXPECT_LT(run(10, 100'000), 4);
}

TEST_F(NodeProblems, ANodeAtAnotherMembersAddressIsRejected) {
  env_.Crash(first_);
  env_.Crash(second_);
  env_.alias(second_) = env_.options(first_).peer_address;
  env_.options(first_).peer_address = "elsewhere:1";
  env_.Start(second_);
  env_.RunFor(kNoticedMs);
  EXPECT_THAT(Codes(leader_), Contains("peer_rejected"));
}

TEST_F(NodeProblems, TheDriverAddsProblemsOfBoundedLength) {
  env_.node(leader_).problems().Set("certificate_expired", std::string(100'000, 'x'));
  EXPECT_THAT(Codes(leader_), ElementsAre("certificate_expired!"));
  EXPECT_EQ(Status(leader_).problems(0).message().size(), Problems::kMessageBytesMax);
  env_.node(leader_).problems().Clear("certificate_expired");
  EXPECT_THAT(Codes(leader_), IsEmpty());
}

TEST(LimitProblems, ValuesReachTheirLimitWhenTheLargestOneNoLongerFits) {
  const state::LockDatabase database;
  LimitUsage values = SharedLimitsOf(database).back();
  ASSERT_EQ(values.name, "value_bytes");
  Problems problems;
  values.used = values.limit - kValueBytesMax;
  FindLimitProblems({values}, &problems);
  EXPECT_THAT(problems.Get("limit_near"), HasSubstr("value_bytes"));
  EXPECT_EQ(problems.Get("limit_reached"), "");
  ++values.used;
  FindLimitProblems({values}, &problems);
  EXPECT_EQ(problems.Get("limit_near"), "");
  EXPECT_THAT(problems.Get("limit_reached"), HasSubstr("value_bytes"));
}

}  // namespace
}  // namespace lockd::node
