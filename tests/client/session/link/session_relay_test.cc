// Tests sessions whose leader is unreachable or slow.
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

// The only endpoint is node 1. Node 2 leads.
class SessionRelay : public ::testing::Test, protected SessionHarness {
 protected:
  // Connects, and replies as a follower.
  void Greet(uint64_t leader_id = 2, const std::string& leader = "leader:1",
             uint64_t supported = kClientFeatureRelay) {
    if (!dialed().has_value()) AdvanceToWakeup();
    Connect();
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(1);
    hello.set_feature_level(6);
    hello.set_features(TakeNext<pb::ClientHello>().message.features() & supported);
    hello.set_cluster_id(kCluster);
    hello.set_node_id(1);
    hello.mutable_leader()->set_node_id(leader_id);
    hello.mutable_leader()->set_client_address(leader);
    Reply(Opcode::kHello, 0, hello);
  }
  void OpenRelayed(int64_t commit_ms = 0) {
    Greet();
    Advance(commit_ms);
    OpenReply();
    EXPECT_EQ(fsm().relayed_to(), "leader:1");
  }
  void RefusePing() {
    Error(Opcode::kPing, Take<pb::PingRequest>().request_id, pb::ERROR_CODE_NOT_ATTACHED);
  }
  void RefusePingsFor(int64_t ms) {
    for (; ms > 0; ms -= 10) {
      Advance(10);
      if (!NothingSent()) RefusePing();
    }
  }
};

TEST_F(SessionRelay, MovesToTheLeaderWithItsUnansweredRequests) {
  OpenRelayed();
  Advance(999);
  EXPECT_EQ(links().size(), 1u);
  while (links().size() == 1) AdvanceToWakeup();
  const OperationId acquire = Acquire("a", 0);
  const uint64_t sequence = Take<pb::AcquireRequest>().message.mutation().sequence();
  ASSERT_EQ(links().size(), 2u);
  EXPECT_EQ(links().back().address, "leader:1");
  EXPECT_TRUE(fsm().is_attached());
  Focus(links().back());
  AttachReply(Redial(2), 2);
  EXPECT_EQ(links().size(), 1u);
  EXPECT_EQ(fsm().relayed_to(), "");
  const auto again = TakeNext<pb::AcquireRequest>();
  EXPECT_EQ(again.message.mutation().sequence(), sequence);
  Grant(again, 9);
  EXPECT_TRUE(IsHeld(acquire));
}

TEST_F(SessionRelay, IsKeptIfTheLeadersAddressLeadsToAFollower) {
  OpenRelayed();
  const LinkId relay = dialed()->link;
  Advance(2'000);
  Focus(links().back());
  Greet();
  EXPECT_TRUE(fsm().IsAttachedOn(relay));
  EXPECT_EQ(links().size(), 1u);
}

TEST_F(SessionRelay, IfItClosesTheLeaderIsDialledAtOnce) {
  OpenRelayed();
  Disconnect();
  EXPECT_EQ(dialed()->address, "leader:1");
}

TEST_F(SessionRelay, LeavesAFollowerThatCannotRelay) {
  Greet(2, "leader:1", /*supported=*/0);
  EXPECT_TRUE(NothingSent());
  EXPECT_EQ(dialed()->address, "leader:1");
}

TEST_F(SessionRelay, IsUsedIfTheLeaderAdvertisesTheLoadBalancer) {
  Greet(2, "node-a:1");
  OpenReply();
  EXPECT_EQ(fsm().relayed_to(), "node-a:1");
}

TEST_F(SessionRelay, IsNoticedIfTheFollowerLearnsOfTheLeaderAfterItsHello) {
  Open();
  Disconnect();
  Greet(0, "");
  AttachReply(Take<pb::AttachSessionRequest>(), 2);
  pb::StatusReply status;
  status.set_node_id(1);
  status.set_leader_id(3);
  status.add_members()->set_node_id(3);
  status.mutable_members(0)->set_client_address("next:1");
  Reply(Opcode::kStatus, members_request_id(), status);
  EXPECT_EQ(fsm().relayed_to(), "next:1");
}

TEST_F(SessionRelay, AllowsForTheWayFromTheFollowerToTheLeader) {
  OpenRelayed(/*commit_ms=*/900);
  Acquire("a", kWaitForever);
  Advance(1'300);
  EXPECT_TRUE(fsm().is_attached());
}

TEST_F(SessionRelay, ASlowAttachIsAwaitedWhileTheLeaderAnswersPings) {
  Open();
  Disconnect();
  const LocalTime deadline = fsm().lease().deadline();
  const auto attach = Redial();
  RefusePingsFor(4'500);
  EXPECT_EQ(fsm().lease().deadline(), deadline);
  AttachReply(attach, 2);
  EXPECT_TRUE(fsm().is_attached());
}

TEST_F(SessionRelay, PingsDoNotExcuseAnAttachForEver) {
  Open();
  Disconnect();
  Redial();
  RefusePingsFor(6'000);
  EXPECT_FALSE(dialed().has_value());
}

TEST_F(SessionRelay, ASlowGrantIsAwaitedWhileTheLeaderAnswersPings) {
  Open();
  const OperationId acquire = Acquire("a", 0);
  const auto request = Take<pb::AcquireRequest>();
  for (int i = 0; i < 10; ++i) {
    Advance(250);
    PingReply(Take<pb::PingRequest>());
  }
  Grant(request, 9);
  EXPECT_TRUE(IsHeld(acquire));
}

}  // namespace
}  // namespace lockd::client
