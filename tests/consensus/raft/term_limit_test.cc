// Tests how far a term may jump, and how many members must confirm the jump.

#include "consensus/raft/term_limit.h"

#include <gtest/gtest.h>

#include <limits>

#include "tests/consensus/raft/group.h"
#include "tests/consensus/raft/member.h"

namespace lockd::raft {
namespace {

constexpr uint64_t kStep = TermLimit::kStepMax;
constexpr uint64_t kFar = uint64_t{1} << 50;
constexpr uint64_t kLast = std::numeric_limits<uint64_t>::max();
constexpr uint64_t kElectionTicks = 30;

uint64_t Highest(const TermLimit& limit, uint64_t own, uint64_t now = 0,
                 const Configuration& configuration = kMembers) {
  return limit.Highest(configuration, NodeId{2}, Term{own}, Tick{now}).value();
}

TEST(TermLimit, OneMembersWordIsGoodForOneStep) {
  TermLimit limit(Term{5}, kElectionTicks);
  EXPECT_EQ(Highest(limit, 5), 5 + kStep);
  limit.Heard(NodeId{3}, Term{kLast}, Term{5});
  EXPECT_EQ(Highest(limit, 5), 5 + kStep);
}

TEST(TermLimit, AMajoritysWordIsGoodForAnything) {
  TermLimit limit(Term{5}, kElectionTicks);
  limit.Heard(NodeId{1}, Term{kFar}, Term{5});
  EXPECT_EQ(Highest(limit, 5), 5 + kStep);
  limit.Heard(NodeId{3}, Term{kLast}, Term{5});
  EXPECT_EQ(Highest(limit, 5), kFar + kStep) << "no more than the honest one says";
  EXPECT_EQ(Highest(limit, 5, 0, MakeConfiguration({1, 2, 3}, {2, 4, 5})), 5 + kStep)
      << "of both halves";
}

// A false leader that raises its term step by step cannot outrun the other members.
TEST(TermLimit, FollowsOneStepForEachElectionTimeout) {
  TermLimit limit(Term{5}, kElectionTicks);
  for (uint64_t now = 0; now < kElectionTicks; ++now) {
    limit.HasLeader(Term{5 + kStep}, Tick{now});
    EXPECT_EQ(Highest(limit, 5 + kStep, now), 5 + kStep);
  }
  limit.HasLeader(Term{5 + kStep}, Tick{kElectionTicks});
  EXPECT_EQ(Highest(limit, 5 + kStep, kElectionTicks), 5 + 2 * kStep);
}

TEST(TermLimit, GrowsWhileThereIsNoLeaderAndNeverWraps) {
  TermLimit limit(Term{5}, kElectionTicks);
  EXPECT_EQ(Highest(limit, 5, 10 * kElectionTicks), 5 + 11 * kStep);
  EXPECT_EQ(Highest(limit, 5, kLast), kLast);
  limit.HasLeader(Term{5}, Tick{10 * kElectionTicks});
  EXPECT_EQ(Highest(limit, 5, 10 * kElectionTicks), 5 + kStep);
}

TEST(TermLimit, WhoeverKnowsNoClusterFollowsAnyTerm) {
  EXPECT_EQ(Highest(TermLimit(Term{0}, kElectionTicks), 0, 0, Configuration{}), kLast);
}

// A member returns after missing more than kStepMax elections. Only the leader sends it messages.
// It learns the terms of the other members from their hellos.
TEST(TermLimit, AMemberThatWasAwayForLongIsBackAtOnce) {
  Member member(2, {1, 1});
  member.Receive(1, kFar, Heartbeat{});
  EXPECT_EQ(member.raft.term(), Term{1});
  member.Take();
  ASSERT_EQ(member.objections.size(), 1U);
  EXPECT_FALSE(member.objections[0].is_impossible);
  member.raft.HeardTerm(NodeId{3}, Term{kFar - 1});
  member.Receive(1, kFar, Heartbeat{});
  EXPECT_EQ(member.raft.term(), Term{kFar});
  EXPECT_EQ(member.raft.leader_id(), NodeId{1});
}

// Every kind of message carries a term.
TEST(TermLimit, HoldsForEveryMessage) {
  const Term far(kFar);
  const SnapshotId snapshot{.base = MakeBase(1, 9), .bytes = 1, .checksum = 0};
  for (const MessageBody& body : std::initializer_list<MessageBody>{
           Heartbeat{}, HeartbeatReply{}, MakeAppend(2, 1), MakeRefused(2, 1, 1),
           MakeAccepted(2, 2), VoteRequest{false, far, Index{9}, Term{9}},
           VoteRequest{true, far + 1, Index{9}, Term{9}},
           VoteRequest{false, far, Index{9}, Term{9}, true}, VoteReply{false, far, true},
           TimeoutNow{}, SnapshotChunk{snapshot, 0, "s"}, SnapshotChunkReply{snapshot, 1, true}}) {
    for (const bool leads : {false, true}) {
      Member member(2, {1, 1});
      if (leads) member.Lead();
      const std::string before = Describe(member.raft);
      member.Receive(3, kFar, body);
      EXPECT_TRUE(member.Take().empty());
      EXPECT_EQ(Describe(member.raft), before);
    }
  }
}

}  // namespace
}  // namespace lockd::raft
