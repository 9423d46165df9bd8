// Tests that a session learns the members' addresses, and so survives the loss of its endpoints.
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::UnorderedElementsAre;

void TellMembers(SessionHarness& harness, const std::vector<std::string>& addresses) {
  pb::StatusReply status;
  for (const std::string& address : addresses) status.add_members()->set_client_address(address);
  harness.Reply(Opcode::kStatus, harness.members_request_id(), status);
}

TEST(Members, ASessionFindsTheClusterAgainWhenItsOnlyEndpointIsGone) {
  SessionHarness harness;
  harness.Open();
  ASSERT_NE(harness.members_request_id(), 0u);
  TellMembers(harness, {"node-b:1"});
  harness.Disconnect();
  harness.AdvanceToWakeup();
  harness.Disconnect();
  harness.AdvanceToWakeup();
  std::vector<std::string> tried;
  for (const Dial& dial : harness.links()) tried.push_back(dial.address);
  EXPECT_THAT(tried, UnorderedElementsAre("node-a:1", "node-b:1"));
}

TEST(Members, ASessionWithSeveralEndpointsAsksWithItsFirstKeepAlive) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"node-a:1", "node-b:1"};
  SessionHarness harness(config);
  harness.features = kClientFeatureSpare;
  harness.Open();
  EXPECT_EQ(harness.members_request_id(), 0u);
  harness.AdvanceToWakeup();
  harness.Take<pb::KeepAliveRequest>();
  EXPECT_NE(harness.members_request_id(), 0u);
}

TEST(Members, ANodeWithoutSparesIsAskedAtOnce) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"node-a:1", "node-b:1"};
  SessionHarness harness(config);
  harness.Open();
  EXPECT_NE(harness.members_request_id(), 0u);
}

TEST(Members, AreAskedForAgainAfterAMove) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 2);
  EXPECT_NE(harness.members_request_id(), 0u);
  TellMembers(harness, {"node-b:1"});
  EXPECT_TRUE(harness.dialed().has_value());
  TellMembers(harness, {"node-c:1"});  // an unsolicited reply
  EXPECT_FALSE(harness.dialed().has_value());
}

// The member list is optional, so the session keeps its connection if the node never sends the
// list.
TEST(Members, ANodeThatDoesNotSayIsKept) {
  SessionHarness harness;
  harness.Open();
  for (int i = 0; i < 10; ++i) {
    while (harness.NothingSent()) harness.AdvanceToWakeup();
    harness.KeepAliveReply(harness.Take<pb::KeepAliveRequest>());
  }
  EXPECT_NE(harness.members_request_id(), 0u);
  EXPECT_EQ(harness.dials(), 1u);
}

}  // namespace
}  // namespace lockd::client
