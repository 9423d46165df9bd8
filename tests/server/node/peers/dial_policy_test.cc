#include "server/node/peers/dial_policy.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace lockd::node {
namespace {

constexpr NodeId kPeer{2};

state::Member MemberAt(uint64_t id, const std::string& address) {
  return {.node_id = NodeId{id}, .peer_address = address, .client_address = {}, .incarnation = {}};
}

LocalTime At(int64_t ms) {
  return LocalTime(ms * kNanosPerMilli);
}

class Dialling : public testing::Test {
 protected:
  // Runs a loop iteration at time `ms`, and returns true if it dials the peer.
  bool IsDialled(int64_t ms) {
    const std::vector<PeerDial> dials = policy_.TakeDue(peers_, At(ms));
    if (!dials.empty()) last_ = dials.front();
    return !dials.empty();
  }
  // Advances to the next dial, and returns its time.
  int64_t NextDial() {
    const int64_t ms = (policy_.NextWakeup().value() + kNanosPerMilli - 1) / kNanosPerMilli;
    EXPECT_FALSE(IsDialled(ms - 1));
    EXPECT_TRUE(IsDialled(ms));
    return ms;
  }

  DialPolicy policy_{1};
  std::vector<state::Member> peers_ = {MemberAt(2, "two:1")};
  PeerDial last_;
};

TEST_F(Dialling, BeginsWithTheFirstTurnAndEndsWithALink) {
  EXPECT_TRUE(IsDialled(1'000));
  EXPECT_EQ(last_.peer, kPeer);
  EXPECT_EQ(last_.address, "two:1");
  EXPECT_FALSE(IsDialled(9'000));
  policy_.OnConnected(kPeer);
  EXPECT_FALSE(IsDialled(99'000));
  EXPECT_EQ(policy_.NextWakeup(), kNeverLocal);
}

// Checks the time from the start of one dial to the start of the next.
TEST_F(Dialling, RestsAfterwards) {
  enum End { kFails, kBreaksGreeted, kBreaksUngreeted };
  struct Row {
    const char* what;
    End end;
    int64_t after_ms;
    int64_t rest_ms_min;
    int64_t rest_ms_max;
  };
  const Row rows[] = {
      // The backoff doubles each time, and jitter shortens it by up to half.
      {"refused", kFails, 0, 10, 20},
      {"refused again", kFails, 0, 20, 40},
      {"dropped as soon as it was there", kBreaksGreeted, 1, 40, 80},
      {"the port of something else", kBreaksUngreeted, 1, 80, 160},
      {"refused for long", kFails, 0, 150, 300},
      {"refused for longer", kFails, 0, 150, 300},
      {"refused for ever", kFails, 0, 150, 300},
      // The time spent waiting for a response counts towards the backoff.
      {"no answer", kFails, 600, 600, 600},
      {"no hello", kBreaksUngreeted, 1'200, 1'200, 1'200},
      {"still refused", kFails, 0, 150, 300},
      // A long-lived link resets the backoff.
      {"a good link", kBreaksGreeted, 60'000, 60'000, 60'000},
      {"refused after a good link", kFails, 0, 20, 40},
  };
  int64_t dialled_at = 1'000;
  ASSERT_TRUE(IsDialled(dialled_at));
  for (const Row& row : rows) {
    SCOPED_TRACE(row.what);
    if (row.end == kFails) {
      policy_.OnFailed(kPeer);
    } else {
      policy_.OnConnected(kPeer);
      policy_.OnBroken(kPeer, row.end == kBreaksGreeted);
    }
    const int64_t ended_at = dialled_at + row.after_ms;
    const int64_t next = IsDialled(ended_at) ? ended_at : NextDial();
    EXPECT_GE(next - dialled_at, row.rest_ms_min);
    EXPECT_LE(next - dialled_at, row.rest_ms_max);
    dialled_at = next;
  }
}

TEST_F(Dialling, BeginsAgainWhenThereIsNewsOfThePeer) {
  int64_t dialled_at = 1'000;
  ASSERT_TRUE(IsDialled(dialled_at));
  for (int i = 0; i < 6; ++i) {
    policy_.OnFailed(kPeer);
    ASSERT_FALSE(IsDialled(dialled_at));
    dialled_at = NextDial();
  }
  policy_.OnFailed(kPeer);
  policy_.OnPeerUpdate(kPeer);
  // Without a minimum delay, two nodes that drop each other's links would redial in a tight loop.
  EXPECT_FALSE(IsDialled(dialled_at + 19));
  EXPECT_TRUE(IsDialled(dialled_at + 20));
}

// After an outage, the peer's dial has arrived, but this node's dial was lost.
TEST_F(Dialling, BeginsAgainWhenThePeerIsThereAndHasNotAnswered) {
  ASSERT_TRUE(IsDialled(1'000));
  policy_.OnPeerUpdate(kPeer);
  EXPECT_FALSE(IsDialled(1'010));  // a response may be in flight
  EXPECT_EQ(NextDial(), 1'310);
  EXPECT_FALSE(IsDialled(1'900));
  // Only the result of the second dial is reported.
  policy_.OnPeerUpdate(kPeer);
  policy_.OnConnected(kPeer);
  EXPECT_FALSE(IsDialled(2'000));
  policy_.OnBroken(kPeer, true);
  EXPECT_TRUE(IsDialled(2'001));
}

TEST_F(Dialling, LetsAnOldDialFinishItsHandshakeWhenThePeerIsBack) {
  ASSERT_TRUE(IsDialled(1'000));
  policy_.OnPeerUpdate(kPeer);
  EXPECT_FALSE(IsDialled(1'900));
  EXPECT_FALSE(IsDialled(2'100));
  policy_.OnConnected(kPeer);
  EXPECT_FALSE(IsDialled(9'000));
}

TEST_F(Dialling, IgnoresNewsOfAPeerThatItHasALinkWith) {
  ASSERT_TRUE(IsDialled(1'000));
  policy_.OnConnected(kPeer);
  policy_.OnPeerUpdate(kPeer);
  policy_.OnFailed(kPeer);  // of an older dial
  EXPECT_FALSE(IsDialled(2'000));
}

TEST_F(Dialling, GoesElsewhereUntilThePeerItselfHasAnswered) {
  ASSERT_TRUE(IsDialled(1'000));
  EXPECT_FALSE(last_.elsewhere);
  policy_.OnConnected(kPeer);
  policy_.OnBroken(kPeer, false);
  ASSERT_TRUE(IsDialled(2'000));
  EXPECT_TRUE(last_.elsewhere);
  policy_.OnConnected(kPeer);
  policy_.OnBroken(kPeer, true);
  ASSERT_TRUE(IsDialled(3'000));
  EXPECT_FALSE(last_.elsewhere);
}

TEST_F(Dialling, FollowsThePeers) {
  ASSERT_TRUE(IsDialled(1'000));
  policy_.OnConnected(kPeer);
  peers_ = {MemberAt(2, "two:1"), MemberAt(3, "three:1")};
  ASSERT_TRUE(IsDialled(1'001));
  EXPECT_EQ(last_.peer, NodeId{3});
  // A new address is dialled immediately, regardless of the backoff for the old one.
  peers_ = {MemberAt(2, "elsewhere:1"), MemberAt(3, "three:1")};
  ASSERT_TRUE(IsDialled(1'002));
  EXPECT_EQ(last_.address, "elsewhere:1");
  peers_ = {MemberAt(3, "three:1")};
  EXPECT_FALSE(IsDialled(1'003));
  policy_.OnBroken(kPeer, true);
  EXPECT_FALSE(IsDialled(9'000));
}

TEST(LinkTimeouts, FollowsTheElectionTimeoutWithinBounds) {
  struct Row {
    int64_t election_ms_max;
    int64_t dial_ms;
    int64_t silence_ms;
  };
  for (const Row& row :
       {Row{20, 100, 1'000}, Row{300, 100, 1'000}, Row{600, 100, 1'200}, Row{1'000, 166, 2'000},
        Row{5'000, 833, 10'000}, Row{600'000, 1'000, 60'000}}) {
    const LinkTimeouts timeouts = LinkTimeoutsFor(row.election_ms_max);
    EXPECT_EQ(timeouts.dial_ms, row.dial_ms);
    EXPECT_EQ(timeouts.silence_ms, row.silence_ms);
  }
}

}  // namespace
}  // namespace lockd::node
