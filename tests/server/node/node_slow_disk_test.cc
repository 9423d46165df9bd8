// A cluster with slow disks: how fast it commits, and where leadership goes.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "gtest/gtest.h"
#include "protocol/metrics.h"
#include "server/node/replication/proposal_pace.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class SlowDisks : public testing::Test {
 protected:
  void Start(int count, const NodeEnv::Tweak& tweak = {}) {
    env_.emplace(count, tweak);
    env_->StartAll();
    leader_ = env_->AwaitLeader();
    client_.emplace(*env_, leader_);
    session_ = client_->Open(600'000);
    term_ = RaftOf(leader_).term();
  }
  void SetAllWritesMs(int64_t ms) {
    for (int id = 1; id <= env_->count(); ++id) env_->SetWriteMs(id, ms);
  }
  const raft::Raft& RaftOf(int id) { return env_->node(id).raft(); }
  uint32_t SendAcquire() {
    return client_->Send(Opcode::kAcquire,
                         TestClient::AcquireOf(session_, absl::StrCat("n", ++names_), 0));
  }
  void AcquireEvery(int64_t interval_ms, int count) {
    for (int i = 0; i < count; ++i) {
      SendAcquire();
      env_->RunFor(interval_ms);
    }
  }
  // Returns the milliseconds until the grant.
  int64_t TimeAcquire() {
    const LocalTime sent = env_->now();
    const uint32_t id = SendAcquire();
    std::optional<Received> reply;
    EXPECT_TRUE(env_->RunUntil([&] { return (reply = client_->ReplyTo(id)).has_value(); }));
    EXPECT_TRUE(reply && reply->As<pb::AcquireReply>().result() == pb::ACQUIRE_RESULT_GRANTED);
    return (env_->now() - sent) / kNanosPerMilli;
  }
  bool Reports(int id, const std::string& code) {
    const auto status =
        TestClient(*env_, id).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
    return std::any_of(status.problems().begin(), status.problems().end(),
                       [&](const pb::Problem& problem) { return problem.code() == code; });
  }

  std::optional<NodeEnv> env_;
  int leader_ = 0;
  std::optional<TestClient> client_;
  TestClient::Session session_;
  raft::Term term_;
  int names_ = 0;
};

TEST_F(SlowDisks, TheLeaderGrantsWithoutItsOwnDiskAndKeepsLeadingAtEightMilliseconds) {
  Start(3);
  env_->SetWriteMs(leader_, 8);
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(TimeAcquire(), 0);
    ASSERT_EQ(TimeAcquire(), 0);
    env_->RunFor(i % 2 == 0 ? 3 : 100);
  }
  EXPECT_EQ(RaftOf(leader_).term(), term_);
  EXPECT_FALSE(Reports(leader_, "disk_slow"));
}

TEST_F(SlowDisks, ARequestDoesNotWaitForTheWritesInFlight) {
  for (const int count : {1, 3}) {
    Start(count);
    SetAllWritesMs(20);
    AcquireEvery(2, 1'000);
    for (int i = 1; i <= 20; ++i) {
      AcquireEvery(1, i);
      EXPECT_LE(TimeAcquire(), 25) << count;
    }
    // Requests still share writes.
    const int before = env_->writes_started(leader_);
    AcquireEvery(1, 200);
    EXPECT_LE(env_->writes_started(leader_) - before, 42) << count;
    env_->RunFor(100);
    EXPECT_EQ(TimeAcquire(), 20) << count;
    client_.reset();
  }
}

TEST_F(SlowDisks, WritesDoNotOverlapOnADiskThatNoCommitWaitsFor) {
  Start(3);
  for (const int slow : {leader_, OtherThan(leader_)}) {
    SetAllWritesMs(0);
    env_->SetWriteMs(slow, 20);
    AcquireEvery(2, 1'000);
    const int before = env_->writes_started(slow);
    AcquireEvery(1, 200);
    EXPECT_LE(env_->writes_started(slow) - before, 11);
  }
}

TEST_F(SlowDisks, GrantsThatNeverReachedTheLeadersDiskSurviveItsCrash) {
  Start(3);
  env_->HoldDisk(leader_);
  for (int i = 0; i < 10; ++i) ASSERT_EQ(TimeAcquire(), 0);
  EXPECT_EQ(RaftOf(leader_).applied_index(), RaftOf(leader_).durable_index() + 10);
  // The old leader and one follower are a majority, in which only the follower can win.
  const int survivor = OtherThan(leader_);
  for (int id = 1; id <= 3; ++id) env_->Crash(id);
  env_->ReleaseDisk(leader_);
  env_->Start(leader_);
  env_->Start(survivor);
  ASSERT_EQ(env_->AwaitLeader(), survivor);
  env_->RunFor(200);
  EXPECT_EQ(env_->node(leader_).database().lock_count(), 10u);
  env_->ExpectSameState();
}

TEST_F(SlowDisks, TheMetricDurableIndexTrailsTheCommitIndexWhileADiskLags) {
  Start(3);
  const auto metric = [this](int id, absl::string_view wanted) {
    uint64_t found = 0;
    ReadMetrics(
        TestClient(*env_, id).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest()),
        [&](absl::string_view name, uint64_t value) { found = name == wanted ? value : found; });
    return found;
  };
  const uint64_t before = metric(leader_, "commit_index");
  env_->HoldDisk(leader_);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(TimeAcquire(), 0);
  const uint64_t after = metric(leader_, "commit_index");
  EXPECT_GE(after, before + 3);
  EXPECT_EQ(metric(leader_, "durable_index"), before);
  EXPECT_EQ(metric(OtherThan(leader_), "durable_index"), after);
  env_->ReleaseDisk(leader_);
  env_->Settle();
  EXPECT_EQ(metric(leader_, "durable_index"), metric(leader_, "commit_index"));
}

TEST_F(SlowDisks, TheLeadersDiskLagsByABoundedAmount) {
  Start(3);
  env_->HoldDisk(leader_);
  const raft::RaftLog& log = RaftOf(leader_).log();
  const std::string name(500, 'n');
  uint32_t last = 0;
  for (size_t bytes = 0; bytes < 5 * ProposalPace::kUndurableBytesMax / 4; bytes += 50'000) {
    for (int i = 0; i < 100; ++i) {
      last = client_->Send(Opcode::kRelease, TestClient::ReleaseOf(session_, name, 1));
    }
    env_->Settle();
  }
  EXPECT_EQ(log.undurable_bytes(), log.BytesOf(log.durable_index() + 1, log.last_index()));
  EXPECT_GE(log.undurable_bytes(), ProposalPace::kUndurableBytesMax);
  EXPECT_LT(log.undurable_bytes(), ProposalPace::kUndurableBytesMax + 2 * kApplyBytesPerTurn);
  EXPECT_FALSE(client_->ReplyTo(last).has_value());
  env_->ReleaseDisk(leader_);
  env_->Settle();
  EXPECT_TRUE(client_->ReplyTo(last).has_value());
  EXPECT_EQ(log.undurable_bytes(), 0u);
}

TEST_F(SlowDisks, ALeaderThatIsNeededForTheMajorityWaitsForItsDiskAndKeepsLeading) {
  for (const int count : {1, 2, 3}) {
    SCOPED_TRACE(count);
    Start(count);
    if (count == 3) env_->Crash(OtherThan(leader_));
    env_->SetWriteMs(leader_, 200);
    for (int i = 0; i < 40; ++i) ASSERT_GE(TimeAcquire(), 200);
    EXPECT_TRUE(Reports(leader_, "disk_slow"));
    EXPECT_EQ(env_->CountNotes(leader_, "transferring leadership"), 0);
  }
}

TEST_F(SlowDisks, ALeaderWhoseDiskHangsTransfersLeadershipBeforeItHasToStepDown) {
  Start(3);
  env_->HoldDisk(leader_);
  ASSERT_EQ(TimeAcquire(), 0);
  env_->RunFor(1'500);
  EXPECT_NE(env_->leader(), leader_);
  EXPECT_NE(env_->leader(), 0);
  EXPECT_TRUE(env_->Noted(leader_, "has a faster disk"));
}

TEST_F(SlowDisks, LeadershipGoesToAGoodDiskAndDoesNotReturn) {
  Start(5);
  const int also_slow = OtherThan(leader_);
  env_->SetWriteMs(leader_, 200);
  env_->SetWriteMs(also_slow, 101);
  env_->RunFor(10'000);
  EXPECT_TRUE(Reports(leader_, "disk_slow"));
  // Both an orderly stop and an election avoid the slow nodes.
  for (int round = 0; round < 6; ++round) {
    const int leader = env_->AwaitLeader();
    ASSERT_NE(leader, leader_);
    ASSERT_NE(leader, also_slow);
    if (round % 2 == 0) env_->Stop(leader);
    env_->Settle();
    env_->Crash(leader);
    env_->RunFor(3'000);
    env_->Start(leader);
    env_->RunFor(1'000);
  }
  env_->SetWriteMs(leader_, 0);
  env_->RunFor(10'000);
  EXPECT_FALSE(Reports(leader_, "disk_slow"));
  EXPECT_EQ(env_->CountNotes(leader_, "elected leader"), 1);
}

TEST_F(SlowDisks, NoRivalCampaignsWhileACandidateWritesItsVote) {
  Start(5);
  SetAllWritesMs(1'000);
  AcquireEvery(2'000, 4);
  env_->Crash(leader_);
  env_->RunFor(950);
  int candidates = 0;
  for (int id = 1; id <= 5; ++id) {
    if (id != leader_ && RaftOf(id).role() == raft::Role::kCandidate) ++candidates;
  }
  EXPECT_EQ(candidates, 1);
}

// Only the leader's first write takes long enough to count as hanging.
TEST_F(SlowDisks, LeadershipStaysIfTheOtherDisksAreHardlyFaster) {
  Start(3);
  SetAllWritesMs(1'100);
  env_->SetWriteMs(leader_, 1'400);
  AcquireEvery(2'000, 5);
  EXPECT_EQ(RaftOf(leader_).term(), term_);
}

TEST_F(SlowDisks, LeadershipStaysIfAllDisksAreSlow) {
  Start(3);
  SetAllWritesMs(150);
  env_->SetWriteMs(leader_, 300);
  AcquireEvery(100, 600);
  EXPECT_EQ(RaftOf(leader_).term(), term_);
  for (int id = 1; id <= 3; ++id) EXPECT_TRUE(Reports(id, "disk_slow"));
}

}  // namespace
}  // namespace lockd::node
