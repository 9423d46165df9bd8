// Tests what a client reports about a node that is older than it supports.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include <lockd/blocking_client.h>
#include "tests/client/captured_stderr.h"
#include "tests/client/scripted_node.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using ::testing::EndsWith;

// Returns what a client prints while two of its sessions take a lock at the node.
std::string WarningsAt(uint32_t feature_level, const std::string& version) {
  const ScriptedNode node(feature_level, version);
  const CapturedStderr log;
  BlockingClient client({.endpoints = {node.address()}, .quiet = true});
  for (int i = 0; i < 2; ++i) {
    const BlockingSession session = client.OpenSession().value();
    EXPECT_TRUE(session.Acquire("a").granted());
    EXPECT_TRUE(session.Close().ok());
  }
  return log.Text();
}

TEST(NodeVersions, AHelloWithoutAFeatureLevelFailsEachCallAtOnce) {
  const ScriptedNode node(/*feature_level=*/0);
  BlockingClient client({.endpoints = {node.address()}, .session = {.operation_timeout = 1h}});
  const auto says_so = EndsWith(node.address() +
                                " runs a version of lockd before 0.8.0, which this client does not "
                                "support; upgrade the nodes first");
  EXPECT_THAT(client.Acquire("a").message, says_so);
  EXPECT_THAT(std::string(client.GetLock("a", {.timeout = 1h}).status().message()), says_so);
  EXPECT_THAT(std::string(client.GetStatus(node.address()).status().message()), says_so);
  EXPECT_EQ(node.counts().acquires, 0u);
}

TEST(NodeVersions, AnUnsupportedVersionCausesOneWarningForTheWholeClient) {
  EXPECT_EQ(WarningsAt(6, "0.7.12"),
            "lockd: node 1 runs lockd 0.7.12, but this client needs 0.8.0 or later; upgrade the "
            "nodes\n");
}

TEST(NodeVersions, OtherVersionsCauseNoWarning) {
  for (const char* version : {"0.8.0", "0.10.0", "1.0.0", "test", ""}) {
    EXPECT_EQ(WarningsAt(6, version), "") << version;
  }
}

TEST(NodeVersions, ANodeThatHasNotAppliedItsLogIsAccepted) {
  EXPECT_EQ(WarningsAt(1, "0.8.0"), "");
}

}  // namespace
}  // namespace lockd
