// Tests of where a session keeps standbys, which one it takes, and how Link uses it.
#include "client/session/link/standby_plan.h"

#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

pb::ServerHello ParkedAt(uint64_t node, uint64_t leader) {
  pb::ServerHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version(kProtocolVersionMax);
  hello.set_features(kClientFeatureStandby);
  hello.set_node_id(node);
  hello.mutable_leader()->set_node_id(leader);
  return hello;
}

// Endpoint 0 is node 1, which leads; 1 and 2 are nodes 2 and 3.
class StandbyPlanTest : public ::testing::Test {
 protected:
  static SessionConfig Config() {
    SessionConfig config;
    config.endpoints = {"a:1", "b:1", "c:1"};
    return config;
  }
  static std::string BytesOf(const pb::ServerHello& hello) {
    std::string bytes;
    AppendFrame(bytes, {.opcode = Opcode::kHello, .flags = kFlagReply}, hello);
    return bytes;
  }
  void Attach(const std::string& address, uint64_t node) {
    plan_.OnAttached({.address = address, .node = NodeId{node}, .cluster_id = ClusterId{5}});
  }
  StandbyPlan::Actions After(int64_t ms) {
    now_ = AddMs(now_, ms);
    StandbyPlan::Actions actions = plan_.TakeActions(now_);
    for (const size_t place : actions.dial) plan_.OnDialling(now_, place);
    return actions;
  }
  bool Say(size_t place, uint64_t leader) {
    return plan_.OnBytes(now_, place, BytesOf(ParkedAt(place + 1, leader)));
  }
  void ParkBoth() {
    Attach("a:1", 1);
    EXPECT_THAT(After(0).dial, ElementsAre(1, 2));
    EXPECT_TRUE(Say(1, 1) && Say(2, 1));
  }

  LocalTime now_{1'000'000'000};
  StandbyPlan plan_{Config(), 1};
};

TEST_F(StandbyPlanTest, DialsTheOtherEndpointsOnceTheSessionIsAttached) {
  EXPECT_THAT(After(0).dial, IsEmpty());
  EXPECT_FALSE(plan_.IsWorthWaiting(now_));
  ParkBoth();
  EXPECT_EQ(After(0).next_wakeup, kNeverLocal);
}

TEST_F(StandbyPlanTest, KeepsNoneAtAnotherAddressOfItsOwnNode) {
  Attach("10.0.0.1:1", 1);
  EXPECT_THAT(After(0).dial, ElementsAre(0, 1, 2));
  EXPECT_TRUE(Say(0, 1) && Say(1, 1) && Say(2, 1));
  EXPECT_THAT(After(0).close, ElementsAre(0));
  EXPECT_THAT(After(60'000).dial, IsEmpty());
}

TEST_F(StandbyPlanTest, WaitsForNewsAndTakesTheNodeThatLeads) {
  ParkBoth();
  plan_.OnDetached(now_);
  EXPECT_EQ(plan_.Take(now_, ""), std::nullopt);
  EXPECT_TRUE(plan_.IsWorthWaiting(now_));
  EXPECT_TRUE(Say(2, 3));
  EXPECT_FALSE(plan_.IsWorthWaiting(now_));
  EXPECT_EQ(plan_.Take(now_, ""), 2u);
  EXPECT_EQ(plan_.Take(now_, ""), std::nullopt);

  Attach("c:1", 3);
  EXPECT_THAT(After(StandbyPlan::kPauseMs - 1).dial, IsEmpty());
  EXPECT_THAT(After(StandbyPlan::kPauseMs + 1).dial, ElementsAre(0));
}

TEST_F(StandbyPlanTest, TakesTheNewestNewsFirst) {
  ParkBoth();
  EXPECT_TRUE(Say(2, 3) && Say(1, 2));
  EXPECT_EQ(plan_.Take(now_, ""), 1u);
  EXPECT_EQ(plan_.Take(now_, ""), 2u);
}

TEST_F(StandbyPlanTest, AwaitsANoticeThatIsNewerThanTheAttach) {
  EXPECT_FALSE(plan_.AwaitsNotice());
  ParkBoth();
  EXPECT_TRUE(plan_.AwaitsNotice());
  EXPECT_TRUE(Say(2, 3));
  EXPECT_FALSE(plan_.AwaitsNotice());
  plan_.OnDetached(now_);
  Attach("a:1", 1);
  EXPECT_TRUE(plan_.AwaitsNotice());
}

TEST_F(StandbyPlanTest, TakesTheLeaderThatAnotherSessionHasFound) {
  ParkBoth();
  EXPECT_TRUE(Say(2, 3));
  EXPECT_EQ(plan_.Take(now_, "b:1"), 1u);
}

TEST_F(StandbyPlanTest, GivesAwayNoneInTheMiddleOfAFrame) {
  ParkBoth();
  const std::string news = BytesOf(ParkedAt(2, 2));
  EXPECT_TRUE(plan_.OnBytes(now_, 1, news.substr(0, 5)));
  EXPECT_EQ(plan_.Take(now_, "b:1"), std::nullopt);
  EXPECT_TRUE(plan_.OnBytes(now_, 1, news.substr(5)));
  EXPECT_EQ(plan_.Take(now_, ""), 1u);
}

TEST_F(StandbyPlanTest, WaitsForATenthOfTheSessionsTime) {
  ParkBoth();
  plan_.OnDetached(now_);
  EXPECT_EQ(After(0).next_wakeup, AddMs(now_, 1'000));
  EXPECT_TRUE(plan_.IsWorthWaiting(AddMs(now_, 999)));
  EXPECT_FALSE(plan_.IsWorthWaiting(AddMs(now_, 1'000)));
}

TEST_F(StandbyPlanTest, LeavesTwoThirdsOfTheTimeBeforeJeopardyForDials) {
  ParkBoth();
  plan_.OnDetached(now_, AddMs(now_, 1'200));
  EXPECT_EQ(After(0).next_wakeup, AddMs(now_, 400));
}

TEST_F(StandbyPlanTest, DoesNotWaitWithoutStandbys) {
  ParkBoth();
  plan_.OnDetached(now_);
  plan_.OnClosed(now_, 1);
  plan_.OnClosed(now_, 2);
  EXPECT_FALSE(plan_.IsWorthWaiting(now_));
}

TEST_F(StandbyPlanTest, DialsAgainAfterSilenceOrGarbage) {
  Attach("a:1", 1);
  After(0);
  EXPECT_THAT(After(Config().connect_timeout_ms - 1).close, IsEmpty());
  EXPECT_FALSE(plan_.OnBytes(now_, 1, "HTTP/1.1 400 Bad Request\r\n"));
  EXPECT_THAT(After(1).close, ElementsAre(2));
  EXPECT_THAT(After(StandbyPlan::kPauseMs - 2).dial, IsEmpty());
  EXPECT_THAT(After(StandbyPlan::kPauseMs + 2).dial, ElementsAre(1, 2));
  EXPECT_TRUE(Say(1, 1));
}

TEST_F(StandbyPlanTest, LeavesAloneANodeThatCannotPark) {
  Attach("a:1", 1);
  After(0);
  pb::ServerHello old = ParkedAt(2, 2);
  old.clear_features();
  EXPECT_FALSE(plan_.OnBytes(now_, 1, BytesOf(old)));
  EXPECT_TRUE(Say(2, 1));
  EXPECT_EQ(plan_.Take(now_, "b:1"), std::nullopt);
  EXPECT_THAT(After(StandbyPlan::kOldNodePauseMs - 1).dial, IsEmpty());
}

void MoveToStandby(SessionHarness& harness) {
  harness.Disconnect();
  harness.AdvanceToWakeup();
  ASSERT_TRUE(harness.dialed().has_value());
  harness.fsm().OnStandbyTaken(harness.now(), harness.dialed()->link, "b:1");
  harness.Turn();
}

TEST(TakenStandby, IsLeftInPeaceForATenthOfTheSessionsTime) {
  SessionHarness harness;
  harness.Open();
  harness.AcquireAndGrant("a", 7);
  MoveToStandby(harness);
  harness.Hello(2, 2);
  harness.AttachReply(harness.TakeNext<pb::AttachSessionRequest>(), 2);
  harness.Take<pb::ReconcileRequest>();
  harness.Advance(749);
  EXPECT_TRUE(harness.NothingSent());
  harness.Advance(250);
  harness.Take<pb::PingRequest>();  // because the reply is late
  EXPECT_TRUE(harness.fsm().is_attached());
  harness.Advance(1);
  EXPECT_FALSE(harness.fsm().is_attached());
}

TEST(TakenStandby, ToleratesASlowHelloAndSkipsLateUpdates) {
  SessionHarness harness;
  harness.Open();
  const uint32_t first_request = harness.members_request_id();
  MoveToStandby(harness);
  EXPECT_EQ(harness.Take<pb::ClientHello>().message.features() & kClientFeatureStandby, 0u);
  const auto attach = harness.Take<pb::AttachSessionRequest>();
  harness.Reply(Opcode::kHello, 0, ParkedAt(2, 2));
  harness.Advance(900);
  const auto ping = harness.Take<pb::PingRequest>();  // because the reply is late
  harness.Hello(2, 2);
  EXPECT_TRUE(harness.NothingSent());
  harness.Error(Opcode::kPing, ping.request_id, pb::ERROR_CODE_NOT_ATTACHED);
  harness.AttachReply(attach, 2);
  EXPECT_EQ(harness.fsm().attachment().address, "b:1");
  EXPECT_EQ(harness.fsm().attachment().node, NodeId{2});

  // The members are asked for with the next keep-alive.
  EXPECT_EQ(harness.members_request_id(), first_request);
  harness.AdvanceToWakeup();
  EXPECT_NE(harness.members_request_id(), first_request);
}

}  // namespace
}  // namespace lockd::client
