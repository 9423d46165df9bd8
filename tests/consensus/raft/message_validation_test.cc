// Tests that a member rejects impossible messages without changing its state.

#include "consensus/raft/message_validation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/consensus/raft/member.h"

namespace lockd::raft {
namespace {

using ::testing::HasSubstr;

struct Said {
  uint64_t from;
  uint64_t term;
  MessageBody body;
  const char* why;
};

SnapshotId SnapshotOf(uint64_t term, uint64_t index, int64_t time_ms = 0) {
  return {.base = {Index{index}, Term{term}, ClusterTime{time_ms}}, .bytes = 1, .checksum = 0};
}

void ExpectViolations(Member& member, const std::vector<Said>& rows) {
  const std::string before = Describe(member.raft);
  for (const Said& row : rows) {
    SCOPED_TRACE(row.why);
    member.objections.clear();
    member.Receive(row.from, row.term, row.body);
    EXPECT_TRUE(member.Take().empty());
    ASSERT_EQ(member.objections.size(), 1U);
    EXPECT_EQ(member.objections[0].to, NodeId{row.from});
    EXPECT_TRUE(member.objections[0].is_impossible);
    EXPECT_THAT(member.objections[0].why, HasSubstr(row.why));
    EXPECT_EQ(Describe(member.raft), before);
  }
}

//   index   1  2 | 3        committed up to 2
//   term    1  1   2
//   time    3  4   5
Member FollowerOf1() {
  RecoveredLog log = MakeLog({1, 1, 2}, 2);
  for (Entry& entry : log.tail) {
    entry.time = ClusterTime{2 + static_cast<int64_t>(entry.index.value())};
  }
  Member member(2, std::move(log));
  member.Receive(1, 2, Heartbeat{});
  member.Take();
  return member;
}

TEST(MessageValidation, AFollowerDoesNotBelieveWhatNoLeaderSays) {
  Member member = FollowerOf1();
  ExpectViolations(
      member,
      {
          // Another node is the leader.
          {3, 2, Heartbeat{}, "leads in term 2, in which node 1 leads"},
          {3, 2, MakeAppend(3, 2), "in which node 1 leads"},
          {3, 2, TimeoutNow{}, "in which node 1 leads"},
          {3, 2, SnapshotChunk{SnapshotOf(2, 9, 9), 0, "s"}, "in which node 1 leads"},
          // The message contradicts the follower's log.
          {1, 2, Heartbeat{Index{4}}, "entry 4 is reported as committed, but this node's log ends"},
          {3, 3, Heartbeat{Index{4}}, "entry 4 is reported as committed"},
          {1, 2, MakeAppend(2, 2), "entry 2 is committed here with term 1, not 2"},
          {3, 3, MakeAppend(1, 1, {MakeEntry(2, 2)}), "entry 2 is committed here"},
          {1, 2, SnapshotChunk{SnapshotOf(2, 2, 4), 0, "s"}, "entry 2 is committed here"},
          // Time goes back.
          {1, 2, MakeAppend(3, 2, {MakeEntry(2, 4, "a", 4)}), "entry 4 has time 4"},
          {3, 3, MakeAppend(2, 1, {MakeEntry(3, 3, "a", 3)}), "entry 3 has time 3"},
          {1, 2, SnapshotChunk{SnapshotOf(2, 3, 6), 0, "s"}, "here it has time 5"},
          {1, 2, SnapshotChunk{SnapshotOf(2, 9, 3), 0, "s"}, "the committed entry 2 has time 4"},
          // The message is malformed in any state.
          {1, 2, MakeAppend(5, 0), "contradicts itself"},
      });
}

TEST(MessageValidation, ALeaderDoesNotBelieveAnswersToWhatItNeverSent) {
  Member member(1, {1, 1});
  member.Lead();
  member.Receive(2, 2, MakeAccepted(2, 3));
  member.Take();
  ASSERT_EQ(member.raft.commit_index(), Index{3});
  ExpectViolations(
      member,
      {
          {2, 2, MakeAccepted(2, 4), "entry 4 is acknowledged but was never sent"},
          {2, 2, MakeAccepted(2, 3, 99), "round 99 is acknowledged but was never sent"},
          {2, 2, HeartbeatReply{99}, "round 99 is acknowledged"},
          {3, 2, SnapshotChunkReply{SnapshotOf(1, 9), 1, true}, "entry 9 is acknowledged"},
          {3, 2, SnapshotChunkReply{SnapshotOf(2, 2), 1, true}, "committed here with term 1"},
          {3, 2, Heartbeat{}, "leads in term 2, in which node 1 leads"},
          {3, 2, MakeAppend(3, 2), "in which node 1 leads"},
      });
}

// Otherwise it could win, crash, forget its vote, and be elected again in the same term.
TEST(MessageValidation, ACandidateDoesNotBelieveVotesBeforeItsOwnIsDurable) {
  Member member(1, {1});
  member.raft.Campaign();
  member.Take();
  member.Receive(2, 1, VoteReply{true, Term{2}, true});
  ASSERT_EQ(member.raft.role(), Role::kCandidate);
  for (const uint64_t voter : {2U, 3U}) member.Receive(voter, 2, VoteReply{false, Term{2}, true});
  EXPECT_EQ(member.raft.role(), Role::kCandidate);
  EXPECT_EQ(member.TakeReady(TakeWrite::kNo).objections.size(), 2U);
  member.Take();
  member.Receive(2, 2, VoteReply{false, Term{2}, true});
  EXPECT_TRUE(member.raft.is_leader());
}

TEST(MessageValidation, BelievesWhatComesLateOrTwice) {
  Member member = FollowerOf1();
  const std::vector<Entry> entries = {MakeEntry(2, 4, "a", 5)};
  for (int i = 0; i < 2; ++i) {
    member.Receive(1, 2, MakeAppend(3, 2, entries, 4));
    member.Receive(1, 2, MakeAppend(2, 1));
    member.Receive(1, 2, Heartbeat{Index{1}});
    member.Receive(3, 1, Heartbeat{});  // a former leader
    member.Receive(3, 2, HeartbeatReply{99});
    member.Take();
  }
  EXPECT_TRUE(member.objections.empty());
  EXPECT_EQ(member.raft.commit_index(), Index{4});
}

// The false leader's heartbeat arrives first. A majority voted for the real leader, so those
// members still follow it.
TEST(MessageValidation, OfTwoLeadersTheOneWithItsVoteIsTheTrueOne) {
  Member member(2, {1});
  member.Receive(1, 2, VoteRequest{false, Term{2}, Index{1}, Term{1}});
  member.Receive(3, 2, Heartbeat{});
  ASSERT_EQ(member.raft.leader_id(), NodeId{3});
  member.Take();
  member.Receive(1, 2, Heartbeat{Index{0}, 7});
  EXPECT_EQ(member.raft.leader_id(), NodeId{1});
  EXPECT_EQ(Only<HeartbeatReply>(member.Take(), 1).size(), 1U);
  ASSERT_EQ(member.objections.size(), 1U);
  EXPECT_EQ(member.objections[0].to, NodeId{3});
  member.Receive(3, 2, Heartbeat{});
  EXPECT_EQ(member.raft.leader_id(), NodeId{1});
}

TEST(MessageValidation, ObjectsToEachMemberOnceInAReady) {
  Member member = FollowerOf1();
  for (int i = 0; i < 100; ++i) member.Receive(3, 2, Heartbeat{});
  member.Receive(1, 2, Heartbeat{Index{9}});
  EXPECT_EQ(member.TakeReady().objections.size(), 2U);
  EXPECT_FALSE(member.raft.HasReady());
}

}  // namespace
}  // namespace lockd::raft
