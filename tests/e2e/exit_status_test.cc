// Each way in which lockd refuses to run, with its exit status and a line that says what to do.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <csignal>
#include <cstdint>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;

class ExitStatus : public ::testing::Test {
 protected:
  void StartNode() {
    cluster_.Start(0);
    cluster_.WaitForLeader();
  }
  // Runs lockd as the cluster's node, with these flags behind, to its end.
  int RunToEnd(const std::vector<std::string>& flags) {
    std::vector<std::string> all = cluster_.Flags(0);
    all.insert(all.end(), flags.begin(), flags.end());
    return RunLockd(all);
  }
  int RunLockd(const std::vector<std::string>& flags) {
    const testing::ProcessResult result = testing::RunProcess("lockd", flags);
    log_ = result.error;
    return result.exit_status;
  }
  // What the last one said.
  const std::string& Log() const { return log_; }

  TempDirectory directory_;
  std::string log_;
  Cluster cluster_{1};
};

TEST_F(ExitStatus, TwoForABadFlag) {
  EXPECT_EQ(RunToEnd({"--heartbeat", "1ms"}), 2);
  EXPECT_THAT(Log(), HasSubstr("--heartbeat"));
}

TEST_F(ExitStatus, TenForADirectoryInUse) {
  StartNode();
  EXPECT_EQ(RunToEnd({}), 10);
}

TEST_F(ExitStatus, ElevenForTheDirectoryOfAnotherNodeOrCluster) {
  StartNode();
  EXPECT_EQ(cluster_.Stop(0), 0);
  const std::string peers = absl::StrCat("7=127.0.0.1:", cluster_.peer_port(0));
  EXPECT_EQ(RunLockd({"--node-id", "7", "--data-dir", cluster_.data_dir(0).string(),
                      "--client-listen", cluster_.endpoint(0), "--peer-listen",
                      absl::StrCat("127.0.0.1:", cluster_.peer_port(0)), "--peers", peers}),
            11);
  EXPECT_EQ(RunToEnd({"--cluster-name", "another"}), 11);
}

TEST_F(ExitStatus, TwelveForADirectoryThatIsNone) {
  std::ofstream(cluster_.data_dir(0)) << "a file";
  EXPECT_EQ(RunToEnd({}), 12);
}

TEST_F(ExitStatus, TwelveForADirectoryThatEveryUserMayWrite) {
  StartNode();
  EXPECT_EQ(cluster_.Stop(0), 0);
  const std::string data = cluster_.data_dir(0).string();
  ASSERT_EQ(::chmod(data.c_str(), 0777), 0);
  EXPECT_EQ(RunToEnd({}), 12);
  EXPECT_THAT(Log(), HasSubstr("chmod o-w " + data));
  ASSERT_EQ(::chmod(data.c_str(), 0750), 0);
  StartNode();
}

TEST_F(ExitStatus, ThirteenForAPortInUse) {
  StartNode();
  std::vector<std::string> flags = cluster_.Flags(0);
  flags[3] = (directory_.path() / "another-directory").string();
  EXPECT_EQ(RunLockd(flags), 13);
  EXPECT_THAT(Log(), HasSubstr("port in use"));
}

TEST_F(ExitStatus, FourteenForADamagedLogWithFileAndOffset) {
  StartNode();
  {
    BlockingClient client(cluster_.client_options());
    const auto session = client.OpenSession();
    ASSERT_TRUE(session.ok());
    for (int i = 0; i < 20; ++i)
      ASSERT_EQ(session->Acquire(absl::StrCat("lock-", i)).status, AcquireStatus::kGranted);
  }
  EXPECT_EQ(cluster_.Stop(0), 0);
  ASSERT_NO_FATAL_FAILURE(cluster_.DamageLog(0));
  EXPECT_EQ(RunToEnd({}), 14);
  EXPECT_THAT(Log(), HasSubstr("/wal/wal-"));
}

TEST_F(ExitStatus, ZeroForHelpAndVersion) {
  EXPECT_EQ(RunToEnd({"--help"}), 0);
  EXPECT_EQ(RunToEnd({"--version"}), 0);
}

// Whether the process handles the signal or ignores it, instead of dying by it.
bool IsProof(pid_t pid, int signal) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  uint64_t proof = 0;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("SigIgn:") || line.starts_with("SigCgt:")) {
      proof |= std::stoull(line.substr(line.find('\t')), nullptr, 16);
    }
  }
  return (proof >> (signal - 1) & 1) != 0;
}

// SIGHUP: a reload, or a terminal that closes.
TEST(HangUp, DoesNotEndANodeWhetherItStartsOrServes) {
  Cluster cluster(1);
  cluster.Start(0);
  ASSERT_TRUE(Eventually([&] { return IsProof(cluster.process(0).pid(), SIGHUP); }));
  cluster.process(0).Signal(SIGHUP);
  cluster.WaitForLeader();
  const auto hang_ups = [&] {
    const std::vector<std::string> parts = absl::StrSplit(cluster.ReadLog(0), "SIGHUP received");
    return parts.size() - 1;
  };
  // The first one may have come before the loop listened for it, and then it is not told.
  const size_t before = hang_ups();
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(Eventually([&] { return hang_ups() > before; }));
  EXPECT_TRUE(cluster.process(0).is_running());
  EXPECT_EQ(cluster.Stop(0), 0);
}

}  // namespace
}  // namespace lockd::e2e
