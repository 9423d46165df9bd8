// Tests how clients find the cluster, and which errors they report when they cannot.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;

// Expects `lockctl lock` and `lockctl get` to fail at `endpoint` and to print `what` on stderr. If
// `lockctl status --json` fails too, its output must also contain `what`.
void ExpectEachSays(const std::string& endpoint, const std::string& what) {
  for (const testing::Words& command :
       std::vector<testing::Words>{{"lock", "a", "--", "true"}, {"get", "a"}}) {
    testing::Words words = {command.front(), "--endpoints", endpoint, "--timeout", "300ms"};
    words.insert(words.end(), command.begin() + 1, command.end());
    const testing::ProcessResult result = testing::RunProcess("lockctl", words);
    EXPECT_EQ(result.exit_status, command.front() == "lock" ? kExitFailure : int{kExitUnavailable});
    EXPECT_THAT(result.error, HasSubstr(absl::StrCat(endpoint, ": ", what))) << command.front();
  }
  const testing::ProcessResult status = testing::RunProcess(
      "lockctl", {"status", "--json", "--endpoints", endpoint, "--timeout", "300ms"});
  if (status.exit_status != 0) {
    EXPECT_THAT(status.output, HasSubstr(what));
  }
}

// If nodes are first started without --peers, each forms its own cluster and grants the same locks.
TEST(Reach, EndpointsOfSeveralClustersAreRefused) {
  Cluster one(1);
  Cluster other(1);
  one.StartAll();
  other.StartAll();
  one.WaitForLeader();
  other.WaitForLeader();
  // A third endpoint that never responds must not block the check.
  Cluster silent(1);
  silent.StartAll();
  silent.WaitForLeader();
  silent.process(0).Signal(SIGSTOP);
  const std::string endpoints =
      absl::StrCat(one.endpoint(0), ",", silent.endpoint(0), ",", other.endpoint(0));
  const auto is_refused = [&](const testing::Words& words, int exit_status) {
    testing::Words all = {words.front(), "--endpoints", endpoints, "--timeout", "2s"};
    all.insert(all.end(), words.begin() + 1, words.end());
    // Retry, because on a busy machine a node may reply too late for the cluster id probe.
    return Eventually([&] {
      const testing::ProcessResult result = testing::RunProcess("lockctl", all);
      return result.exit_status == exit_status &&
             result.error.find("belong to 2 clusters") != std::string::npos;
    });
  };
  EXPECT_TRUE(is_refused({"lock", "a", "--", "true"}, kExitFailure));
  EXPECT_TRUE(is_refused({"get", "a"}, kExitRefused));
  EXPECT_TRUE(is_refused({"status"}, kExitRefused));
  silent.process(0).Signal(SIGCONT);
}

// This happens when two Kubernetes namespaces use the same short host names.
TEST(Reach, NoCommandFollowsAnAdvertisedAddressIntoAnotherCluster) {
  Cluster other(1);
  other.StartAll();
  other.WaitForLeader();
  Cluster own(3);
  own.set_more_flags({"--client-advertise", other.endpoint(0)});
  const std::string follower = own.endpoint((own.StartAllAlike() + 1) % own.size());
  BlockingClient client(other.client_options());
  const absl::StatusOr<NodeStatus> own_node = client.GetStatus(follower);
  const absl::StatusOr<NodeStatus> other_node = client.GetStatus(other.endpoint(0));
  const absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(own_node.ok() && other_node.ok() && session.ok());
  const AcquireResult held = session->Acquire("a");
  const std::string message =
      absl::StrCat(other.endpoint(0), ": this node belongs to cluster ", other_node->cluster_id,
                   ", but the client expects ", own_node->cluster_id);

  const std::vector<std::pair<testing::Words, int>> commands = {
      {{"health"}, kExitUnavailable},
      {{"status"}, kExitRefused},
      {{"member", "list"}, kExitRefused},
      {{"top"}, kExitRefused},
  };
  for (const auto& [command, exit_status] : commands) {
    testing::Words words = command;
    words.insert(words.end(), {"--endpoints", follower, "--timeout", "1s"});
    const testing::ProcessResult result = testing::RunProcess("lockctl", words);
    EXPECT_EQ(result.exit_status, exit_status) << command.front();
    EXPECT_THAT(result.output + result.error, HasSubstr(message)) << command.front();
  }
  // The follower relays the other commands to its own leader.
  const uint64_t third = 6 - own_node->node_id.value() - own_node->leader_id.value();
  const std::vector<std::pair<testing::Words, std::string>> relayed = {
      {{"get", "a"}, "free"},
      {{"unlock", "a", "--now"}, "a is free"},
      {{"snapshot", "take"}, absl::StrCat("id ", own_node->cluster_id)},
      {{"settings", "set", "sessions_max=5"}, "sessions_max=5\n"},
      {{"member", "remove", absl::StrCat(third)}, "has been removed"},
  };
  for (const auto& [command, text] : relayed) {
    testing::Words words = command;
    words.insert(words.end(), {"--endpoints", follower, "--timeout", "30s"});
    const testing::ProcessResult result = testing::RunProcess("lockctl", words);
    EXPECT_THAT(result.output + result.error, HasSubstr(text)) << command.front();
  }
  EXPECT_THAT(
      testing::RunProcess("lockctl", {"settings", "get", "--endpoints", other.endpoint(0)}).output,
      HasSubstr("sessions_max=200000\n"));
  EXPECT_TRUE(held.lock.held());
}

TEST(Reach, EachCommandSaysWhyThereIsNoLeader) {
  Cluster cluster(3);
  ExpectEachSays(cluster.endpoint(0), "connection refused (is lockd running there?)");
  // Node 0 cannot form the cluster until the other two nodes have started.
  cluster.Start(0);
  ASSERT_TRUE(Eventually([&] {
    return testing::RunProcess("lockctl", {"status", "--endpoints", cluster.endpoint(0)})
               .exit_status == 0;
  }));
  ExpectEachSays(
      cluster.endpoint(0),
      absl::StrCat("the cluster has not formed yet: this node's data directory is empty; "
                   "waiting for the first start of the cluster: node 2 at ",
                   cluster.peer_address(1), " has not responded"));
  ExpectEachSays(
      cluster.peer_address(0),
      absl::StrCat("this is lockd's peer port; clients connect to ", cluster.endpoint(0)));
  cluster.process(0).Signal(SIGSTOP);
  ExpectEachSays(cluster.endpoint(0), "accepts the connection but does not respond");
  cluster.process(0).Signal(SIGCONT);
}

}  // namespace
}  // namespace lockd::e2e
