// Tests sessions whose leader is unreachable or slow.
#include "client/session/link/leader_finder.h"
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

// The only endpoint is node 1. Node 2 leads.
class SessionRelay : public ::testing::Test, protected SessionHarness {
 protected:
  // Connects, and replies as a follower. Returns true if the client has asked for a relay.
  bool Greet(uint64_t leader_id = 2, const std::string& leader = "leader:1",
             uint64_t supported = kClientFeatureRelay) {
    if (!dialed().has_value()) AdvanceToWakeup();
    Connect();
    const uint64_t features = TakeNext<pb::ClientHello>().message.features();
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(1);
    hello.set_features(features & supported);
    hello.set_cluster_id(kCluster);
    hello.set_node_id(1);
    hello.mutable_leader()->set_node_id(leader_id);
    hello.mutable_leader()->set_client_address(leader);
    Reply(Opcode::kHello, 0, hello);
    return (features & kClientFeatureRelay) != 0;
  }
  void MissLeader() {
    EXPECT_FALSE(Greet());
    EXPECT_EQ(fsm().server_address(), "leader:1");
    Advance(250);
    EXPECT_EQ(fsm().server_address(), "node-a:1");
  }
  void OpenRelayed(int64_t commit_ms = 0) {
    MissLeader();
    EXPECT_TRUE(Greet());
    Advance(commit_ms);
    OpenReply();
    RefusePing();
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

TEST_F(SessionRelay, ReturnsToALeaderThatIsReachableAgain) {
  OpenRelayed();
  fsm().OnLeaderReachable(now());
  Turn();
  EXPECT_EQ(fsm().server_address(), "leader:1");
  AttachReply(Redial(2), 2);
  EXPECT_EQ(fsm().relayed_to(), "");
  Disconnect();
  EXPECT_FALSE(Greet());
}

TEST_F(SessionRelay, KeepsTheRelayIfAnAttachWouldTakeTooLong) {
  OpenRelayed(/*commit_ms=*/2'000);
  fsm().OnLeaderReachable(now());
  EXPECT_EQ(fsm().relayed_to(), "leader:1");
}

TEST_F(SessionRelay, DialsANewLeaderDirectly) {
  OpenRelayed();
  Disconnect();
  Greet(3, "next:1");
  EXPECT_EQ(fsm().server_address(), "next:1");
}

TEST_F(SessionRelay, LeavesAFollowerThatCannotRelay) {
  MissLeader();
  Greet(2, "leader:1", /*supported=*/0);
  Advance(499);
  EXPECT_EQ(fsm().server_address(), "leader:1");
}

TEST_F(SessionRelay, RecognizesASilentLeaderUnderItsAdvertisedAddress) {
  Open();
  Disconnect();
  AttachReply(Redial(2), 2);
  AcquireAndGrant("a", 9);
  while (dialed().has_value()) AdvanceToWakeup();
  EXPECT_TRUE(Greet());
  AttachReply(Take<pb::AttachSessionRequest>(), 3);
  EXPECT_EQ(fsm().relayed_to(), "leader:1");
}

TEST_F(SessionRelay, IsUsedIfTheLeaderAdvertisesTheLoadBalancer) {
  Greet(2, "node-a:1");
  EXPECT_TRUE(Greet(2, "node-a:1"));
  OpenReply();
  EXPECT_EQ(fsm().relayed_to(), "node-a:1");
}

TEST_F(SessionRelay, IsNoticedIfTheFollowerLearnsOfTheLeaderAfterItsHello) {
  OpenRelayed();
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
  OpenRelayed(/*commit_ms=*/2'000);
  Acquire("a", kWaitForever);
  Advance(1'900);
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

TEST(LeaderFinder, DialsAnEndpointAfterEachMember) {
  LeaderFinder finder({"balancer:1"}, 20, 1'000, 1);
  finder.OnMembers({"a:1", "b:1", "c:1"});
  for (const char* member : {"a:1", "b:1", "c:1"}) {
    EXPECT_EQ(finder.Next(), "balancer:1");
    EXPECT_EQ(finder.Next(), member);
    EXPECT_EQ(finder.OnFailureNs(), 20 * kNanosPerMilli);
  }
}

}  // namespace
}  // namespace lockd::client
