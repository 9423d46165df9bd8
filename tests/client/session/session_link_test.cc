// How a session finds the leader, opens, comes back, and ends.
#include "protocol/base/bytes.h"
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

TEST(SessionLink, OpensAtOnceAndSaysSo) {
  SessionHarness harness;
  ASSERT_TRUE(harness.dialed().has_value());
  EXPECT_EQ(harness.dialed()->address, "node-a:1");
  harness.Connect();
  const Sent<pb::ClientHello> hello = harness.Take<pb::ClientHello>();
  EXPECT_EQ(hello.message.magic(), kClientMagic);
  EXPECT_EQ(hello.message.client_name(), "test");
  EXPECT_TRUE(harness.NothingSent());  // nothing before the server's hello
  harness.Hello();
  harness.OpenReply();
  EXPECT_EQ(harness.opened()->status, OpenStatus::kOpened);
  EXPECT_EQ(harness.fsm().session_id(), SessionId(SessionHarness::kSession));
  EXPECT_EQ(harness.state(), SessionState::kHealthy);
}

TEST(SessionLink, FollowsTheHintOfTheHello) {
  SessionHarness harness;
  harness.Connect();
  harness.Hello(1, 2, "node-b:1");
  ASSERT_TRUE(harness.dialed().has_value());
  EXPECT_EQ(harness.dialed()->address, "node-b:1");  // without a pause
}

TEST(SessionLink, ADialThatIsPutOffHasAllItsTimeAndGoesToTheLeaderFoundMeanwhile) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  while (!harness.dialed().has_value()) harness.AdvanceToWakeup();
  const LinkId link = harness.dialed()->link;
  harness.fsm().pool().PutOff(link);
  harness.Advance(2'000);
  EXPECT_EQ(harness.fsm().pool().Begin(harness.now(), link, "node-z:1"), "node-z:1");
  harness.Advance(249);
  EXPECT_EQ(harness.links().size(), 1u);
  harness.Advance(4'750);
  EXPECT_EQ(harness.dialed()->link, link);
  harness.Advance(1);
  EXPECT_NE(harness.dialed()->link, link) << "given up as any other";
}

TEST(SessionLink, FollowsTheHintOfAnError) {
  SessionHarness harness;
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  const auto open = harness.Take<pb::OpenSessionRequest>();
  harness.Error(Opcode::kOpenSession, open.request_id, pb::ERROR_CODE_NOT_LEADER, "node-c:1");
  ASSERT_TRUE(harness.dialed().has_value());
  EXPECT_EQ(harness.dialed()->address, "node-c:1");
}

TEST(SessionLink, HintsInACircleMeetTheBackOff) {
  SessionHarness harness;
  harness.Connect();
  harness.Hello(1, 2, "node-b:1");
  harness.Connect();
  harness.Hello(2, 1, "node-a:1");
  EXPECT_FALSE(harness.dialed().has_value());
  harness.Advance(40);
  EXPECT_TRUE(harness.dialed().has_value());
}

TEST(SessionLink, TakesAnotherEndpointAfterARefusedConnection) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"node-a:1", "node-b:1", "node-c:1"};
  SessionHarness harness(config);
  std::vector<std::string> tried;
  for (int i = 0; i < 3; ++i) {
    tried.push_back(harness.dialed()->address);
    harness.Disconnect();
    harness.AdvanceToWakeup();
  }
  EXPECT_THAT(tried, testing::UnorderedElementsAreArray(config.endpoints));
}

// L-16
TEST(SessionLink, BackOffGrowsAndEndsAtItsMaximum) {
  SessionConfig config = SessionHarness::Config();
  config.operation_timeout_ms = 60'000;
  SessionHarness harness(config);
  LocalTime failed_at;
  int64_t pause_ns = 0;
  for (int i = 0; i < 12; ++i) {
    failed_at = harness.now();
    harness.Disconnect();
    harness.AdvanceToWakeup();
    pause_ns = harness.now() - failed_at;
    EXPECT_GE(pause_ns, 10 * kNanosPerMilli);
    EXPECT_LE(pause_ns, 1'000 * kNanosPerMilli);
  }
  EXPECT_GE(pause_ns, 500 * kNanosPerMilli);
}

TEST(SessionLink, OpenWithoutALeaderIsUnavailableAfterTheOperationTimeout) {
  SessionHarness harness;
  harness.Disconnect();
  const OperationId acquire = harness.Acquire("a", kWaitForever);
  harness.Advance(4'999);
  EXPECT_FALSE(harness.opened().has_value());
  harness.Advance(1);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->status, OpenStatus::kUnavailable);
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kSessionLost);
  EXPECT_EQ(harness.state(), SessionState::kOpenFailed);
  EXPECT_EQ(harness.next_wakeup(), kNeverLocal);
}

TEST(SessionLink, ARefusedOpenIsFinal) {
  SessionHarness harness;
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  const auto open = harness.Take<pb::OpenSessionRequest>();
  harness.Error(Opcode::kOpenSession, open.request_id, pb::ERROR_CODE_INVALID_ARGUMENT);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->status, OpenStatus::kRefused);
  EXPECT_EQ(harness.opened()->message, "says the server");
  EXPECT_FALSE(harness.dialed().has_value());
}

TEST(SessionLink, ARepeatedOpenHasTheSameNonceAndCountsFromItsOwnTransmission) {
  SessionHarness harness;
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  const auto first = harness.Take<pb::OpenSessionRequest>();
  harness.Advance(900);
  harness.Disconnect();
  harness.AdvanceToWakeup();
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  const LocalTime sent_at = harness.now();
  harness.Advance(300);
  const auto second = harness.Take<pb::OpenSessionRequest>();
  EXPECT_EQ(second.message.nonce(), first.message.nonce());
  pb::OpenSessionReply reply;
  *reply.mutable_stamp() = harness.stamp();
  reply.set_session_id(SessionHarness::kSession);
  reply.set_epoch(2);
  reply.set_found(true);
  harness.Reply(Opcode::kOpenSession, second.request_id, reply);
  EXPECT_EQ(harness.fsm().lease().deadline(), sent_at + 10'000 * kNanosPerMilli);
}

TEST(SessionLink, ComesBackWithAnAttach) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  EXPECT_EQ(harness.state(), SessionState::kHealthy);
  const auto attach = harness.Redial();
  EXPECT_EQ(attach.message.session_id(), SessionHarness::kSession);
  EXPECT_EQ(attach.message.nonce(), std::string(kNonceBytes, 'n'));
  harness.AttachReply(attach, 2);
  EXPECT_TRUE(harness.NothingSent());  // a session that never asked for anything has nothing to say
  harness.Acquire("a", 0);
  harness.Take<pb::AcquireRequest>();
}

TEST(SessionLink, AnAttachThatDoesNotRaiseTheEpochIsRefused) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 1);
  EXPECT_FALSE(harness.dialed().has_value());
}

TEST(SessionLink, AttachRejectedAsEndedLosesTheSession) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 9);
  harness.Disconnect();
  const auto attach = harness.Redial();
  harness.Error(Opcode::kAttachSession, attach.request_id, pb::ERROR_CODE_SESSION_ENDED);
  EXPECT_TRUE(harness.session_lost());
  EXPECT_TRUE(harness.HoldIsLost(hold));
  EXPECT_EQ(harness.state(), SessionState::kLost);
}

// L-25
TEST(SessionLink, DoesNotTalkToAnotherCluster) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  harness.AdvanceToWakeup();
  harness.Connect();
  EXPECT_EQ(harness.Take<pb::ClientHello>().message.cluster_id(), SessionHarness::kCluster);
  pb::ServerHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version(1);
  hello.set_feature_level(6);
  hello.set_cluster_id(SessionHarness::kCluster + 1);
  harness.Reply(Opcode::kHello, 0, hello);
  EXPECT_TRUE(harness.NothingSent());
  EXPECT_FALSE(harness.dialed().has_value());
}

TEST(SessionLink, LearnsTheIdOfAClusterThatFormsAfterTheHello) {
  SessionHarness harness;
  harness.Connect();
  harness.Take<pb::ClientHello>();
  pb::ServerHello unformed;
  unformed.set_magic(kClientMagic);
  unformed.set_version(1);
  unformed.set_feature_level(6);
  harness.Reply(Opcode::kHello, 0, unformed);
  harness.OpenReply();
  ASSERT_FALSE(harness.opened().has_value());
  harness.AdvanceToWakeup();
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  harness.OpenReply(/*epoch=*/2, /*found=*/true);
  ASSERT_EQ(harness.state(), SessionState::kHealthy);
  EXPECT_EQ(harness.fsm().attachment().cluster_id, ClusterId(SessionHarness::kCluster));
}

TEST(SessionLink, ANotLeaderPushMovesIt) {
  SessionHarness harness;
  harness.Open();
  pb::NotLeader push;
  push.mutable_leader()->set_client_address("node-b:1");
  harness.Push(Opcode::kNotLeader, push);
  ASSERT_TRUE(harness.dialed().has_value());
  EXPECT_EQ(harness.dialed()->address, "node-b:1");
}

TEST(SessionLink, SearchesIfTheServerIsSilentWhileSomethingIsUnanswered) {
  SessionHarness harness;
  harness.Open();
  harness.Acquire("a", 0);
  harness.Advance(499);
  EXPECT_TRUE(harness.fsm().is_attached());
  harness.Advance(1);
  EXPECT_FALSE(harness.fsm().is_attached());
}

class SilentServer : public ::testing::Test, protected SessionHarness {
 protected:
  // Leaves a keep-alive unanswered until the session dials beside its connection.
  SilentServer() {
    Open();
    old_ = *dialed();
    while (NothingSent()) AdvanceToWakeup();
    keep_alive_ = Take<pb::KeepAliveRequest>();
    deadline_ = fsm().lease().deadline();
    while (links().size() == 1) AdvanceToWakeup();
  }

  Dial old_;
  Sent<pb::KeepAliveRequest> keep_alive_;
  LocalTime deadline_;
};

TEST_F(SilentServer, EndsTheSearchIfItAnswersFirst) {
  Advance(2'500);
  KeepAliveReply(keep_alive_);
  EXPECT_TRUE(fsm().IsAttachedOn(old_.link));
  EXPECT_GT(fsm().lease().deadline(), deadline_);
  EXPECT_EQ(links().size(), 1u);
}

TEST_F(SilentServer, GetsNoNewRequestUntilItAnswers) {
  Focus(old_);
  Acquire("a", 0);
  EXPECT_TRUE(NothingSent());
  KeepAliveReply(keep_alive_);
  Take<pb::AcquireRequest>();
}

TEST_F(SilentServer, IsClosedAndIgnoredOnceAnAttachIsSentElsewhere) {
  Redial();
  ASSERT_EQ(links().size(), 1u);
  EXPECT_NE(links().front().link, old_.link);
  Focus(old_);
  KeepAliveReply(keep_alive_);
  EXPECT_EQ(fsm().lease().deadline(), deadline_);
}

TEST_F(SilentServer, IsClosedAtTheLimitForARequest) {
  Advance(5'400);
  EXPECT_EQ(links().front().link, old_.link);
  Advance(100);
  EXPECT_NE(links().front().link, old_.link);
}

// Else an overloaded leader would be left, and met again, by all its clients for ever.
TEST(SessionLink, AServerThatWasSlowBeforeGetsMoreTimeUntilItHasRenewedTheSession) {
  SessionHarness harness;
  harness.Open();
  const auto next_keep_alive = [&harness] {
    while (harness.NothingSent()) harness.AdvanceToWakeup();
    return harness.Take<pb::KeepAliveRequest>();
  };
  const auto leaves_after_ms = [&harness] {
    const LocalTime from = harness.now();
    while (harness.fsm().is_attached()) harness.AdvanceToWakeup();
    return (harness.now() - from) / kNanosPerMilli;
  };
  next_keep_alive();
  EXPECT_EQ(leaves_after_ms(), 500);
  harness.AttachReply(harness.Redial(), 2);
  next_keep_alive();
  EXPECT_EQ(leaves_after_ms(), 1'000);
  harness.AttachReply(harness.Redial(), 3);
  harness.KeepAliveReply(next_keep_alive());
  next_keep_alive();
  EXPECT_EQ(leaves_after_ms(), 500);
}

TEST(SessionLink, TheNextLeaderDoesNotGetTheTimeOfTheOneThatWasSilent) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"node-a:1", "node-b:1"};
  SessionHarness harness(config);
  harness.Open();
  harness.Acquire("a", 0);
  harness.Take<pb::AcquireRequest>();
  harness.Advance(500);
  ASSERT_FALSE(harness.fsm().is_attached());
  harness.AttachReply(harness.Redial(/*node_id=*/2), 2);
  harness.Advance(500);  // the acquire was sent again
  EXPECT_FALSE(harness.fsm().is_attached());
}

// A host name and the number that it stands for are one node.
TEST(SessionLink, ASilentNodeIsTheSameUnderItsOtherAddress) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"node-a:1", "10.0.0.1:1"};
  SessionHarness harness(config);
  harness.Open();
  harness.Acquire("a", 0);
  harness.Take<pb::AcquireRequest>();
  harness.Advance(500);
  harness.AttachReply(harness.Redial(), 2);
  harness.Advance(999);  // it was slow, so it gets twice the time
  EXPECT_TRUE(harness.fsm().is_attached());
  harness.Advance(1);
  EXPECT_FALSE(harness.fsm().is_attached());
}

TEST(SessionLink, AQuietServerIsAskedWhetherItLivesWhileThereIsSomethingToLose) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 9);
  harness.Advance(499);
  EXPECT_TRUE(harness.NothingSent());
  harness.Advance(1);
  harness.PingReply(harness.Take<pb::PingRequest>());
  harness.Release(hold);
  harness.ReleaseReply(harness.Take<pb::ReleaseRequest>());
  harness.Advance(1'900);
  EXPECT_TRUE(harness.NothingSent());
}

// A bit flips in the length of a frame: bytes come and come, and none is ever understood.
TEST(SessionLink, AServerWhoseFrameNeverEndsIsLeft) {
  SessionHarness harness;
  harness.Open();
  harness.Acquire("a", 0);
  std::string bytes;
  AppendLittle<uint32_t>(bytes, 60'000);
  for (int i = 0; i < 4; ++i) {
    harness.fsm().OnBytes(harness.now(), harness.dialed()->link, bytes);
    harness.Advance(100);
    ASSERT_TRUE(harness.fsm().is_attached());
  }
  harness.Advance(100);
  EXPECT_FALSE(harness.fsm().is_attached());
}

TEST(SessionLink, AnIdleServerIsNotLeft) {
  SessionHarness harness;
  harness.Open();
  harness.Advance(2'900);
  EXPECT_EQ(harness.dials(), 1u);
  EXPECT_TRUE(harness.dialed().has_value());
}

TEST(SessionLink, BytesAndEventsOfAnOldLinkAreIgnored) {
  SessionHarness harness;
  harness.Open();
  const LinkId old = harness.dialed()->link;
  harness.Disconnect();
  harness.AdvanceToWakeup();
  ASSERT_TRUE(harness.dialed().has_value());
  harness.fsm().OnDisconnected(harness.now(), old);
  harness.fsm().OnBytes(harness.now(), old, "garbage of another time");
  EXPECT_EQ(harness.fsm().OnConnected(harness.now(), old), "");
  harness.Turn();
  EXPECT_TRUE(harness.dialed().has_value());
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionLink, CloseEndsEverythingAndWaitsForTheAnswer) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 9);
  const OperationId waiting = harness.Acquire("b", kWaitForever);
  harness.Take<pb::AcquireRequest>();
  harness.Close();
  EXPECT_FALSE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.HoldIsLost(hold));
  EXPECT_EQ(harness.Done(waiting).status, AcquireStatus::kSessionLost);
  EXPECT_FALSE(harness.closed().has_value());
  harness.Take<pb::ReconcileRequest>();
  const auto close = harness.Take<pb::CloseSessionRequest>();
  pb::CloseSessionReply reply;
  *reply.mutable_stamp() = harness.stamp();
  harness.Reply(Opcode::kCloseSession, close.request_id, reply);
  ASSERT_TRUE(harness.closed().has_value());
  EXPECT_TRUE(harness.closed()->acknowledged);
  EXPECT_FALSE(harness.session_lost());
  EXPECT_EQ(harness.state(), SessionState::kClosed);
  EXPECT_EQ(harness.next_wakeup(), kNeverLocal);
  EXPECT_EQ(harness.Done(harness.Acquire("c", 0)).status, AcquireStatus::kSessionLost);
}

TEST(SessionLink, CloseForgetsWhatWaitedUntilTheServerTakesRequestsAgain) {
  SessionHarness harness;
  harness.Open();
  harness.Acquire("a", 0);
  harness.Error(Opcode::kAcquire, harness.Take<pb::AcquireRequest>().request_id,
                pb::ERROR_CODE_RESOURCE_EXHAUSTED, "", 200);
  harness.Close();
  harness.Advance(200);
  EXPECT_GT(harness.next_wakeup(), harness.now());  // else its timer would never rest
}

TEST(SessionLink, CloseIsRepeatedAtTheNextLeader) {
  SessionHarness harness;
  harness.Open();
  harness.Close();
  harness.Take<pb::CloseSessionRequest>();
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 2);
  harness.Take<pb::CloseSessionRequest>();
}

TEST(SessionLink, CloseWithoutAnswerEndsAfterTheOperationTimeout) {
  SessionHarness harness;
  harness.Open();
  harness.Close();
  harness.Advance(5'000);
  ASSERT_TRUE(harness.closed().has_value());
  EXPECT_FALSE(harness.closed()->acknowledged);
  EXPECT_FALSE(harness.dialed().has_value());
}

}  // namespace
}  // namespace lockd::client
