// Tests that a session learns the members' addresses, and so survives the loss of its endpoints.
#include "client/session/link/leader_finder.h"
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

std::vector<std::string> NextOnes(LeaderFinder& finder, size_t count) {
  std::vector<std::string> addresses;
  addresses.reserve(count);
  for (size_t i = 0; i < count; ++i) addresses.push_back(finder.Next());
  return addresses;
}

TEST(Members, StandBetweenTheEndpointsAndNotTwice) {
  LeaderFinder finder({"a:1", "b:1", "c:1"}, 20, 1'000, 1);
  while (finder.Next() != "c:1") {
  }
  finder.OnMembers({"c:1", "d:1", "", std::string(1'000, 'x'), "e:1"});
  EXPECT_THAT(NextOnes(finder, 6), ElementsAre("a:1", "d:1", "b:1", "e:1", "c:1", "a:1"));
  finder.OnMembers({"f:1"});  // replaces the previous list of members
  EXPECT_THAT(NextOnes(finder, 4), UnorderedElementsAre("a:1", "b:1", "c:1", "f:1"));
}

TEST(Members, AreBounded) {
  LeaderFinder finder({"a:1"}, 20, 1'000, 1);
  std::vector<std::string> members;
  members.reserve(1'000);
  for (int i = 0; i < 1'000; ++i) members.push_back(std::to_string(i) + ":1");
  finder.OnMembers(members);
  (void)finder.Next();
  int turns = 1;
  while (finder.Next() != "a:1") ++turns;
  EXPECT_LT(turns, 100);
}

void TellMembers(SessionHarness& harness, const std::vector<std::string>& addresses) {
  pb::StatusReply status;
  for (const std::string& address : addresses) status.add_members()->set_client_address(address);
  harness.Reply(Opcode::kStatus, harness.members_request_id(), status);
}

TEST(Members, ASessionFindsTheClusterAgainWhenItsOnlyEndpointIsGone) {
  SessionHarness harness;
  harness.Open();
  EXPECT_EQ(harness.members_request_id(), 0u);  // not requested before the first keep-alive
  harness.AdvanceToWakeup();
  harness.KeepAliveReply(harness.Take<pb::KeepAliveRequest>());
  ASSERT_NE(harness.members_request_id(), 0u);
  TellMembers(harness, {"node-b:1"});
  harness.Disconnect();
  std::vector<std::string> tried;
  for (int i = 0; i < 2; ++i) {
    harness.AdvanceToWakeup();
    ASSERT_TRUE(harness.dialed().has_value());
    tried.push_back(harness.dialed()->address);
    if (i == 0) harness.Disconnect();
  }
  EXPECT_THAT(tried, UnorderedElementsAre("node-a:1", "node-b:1"));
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
