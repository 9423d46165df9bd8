// Real processes that speak TLS: who gets in, who does not, and what each is told.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sys/resource.h>
#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/blocking_client.h"
#include "tests/e2e/cluster.h"
#include "tests/e2e/load.h"

namespace lockd::e2e {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// What `lockd certificates` makes, in a folder of its own.
class Files {
 public:
  Files() { Make(); }
  void Make() {
    const testing::ProcessResult result = testing::RunProcess(
        "lockd", {"certificates", directory_.path().string(), "--clients", "billing"});
    EXPECT_EQ(result.exit_status, 0) << result.error;
  }
  [[nodiscard]] std::string Path(const std::string& name) const {
    return (directory_.path() / name).string();
  }
  [[nodiscard]] std::vector<std::string> NodeFlags(const std::string& mode = "required") const {
    return {"--certificate", Path("node.crt"),      "--key", Path("node.key"),
            "--authority",   Path("authority.crt"), "--tls", mode};
  }
  [[nodiscard]] TlsOptions Client() const {
    return {Path("authority.crt"), Path("billing.crt"), Path("billing.key")};
  }

 private:
  TempDirectory directory_;
};

// Under load no two nodes are ever alike; this one has all that the leader had a moment ago.
void WaitUntilCaughtUp(Cluster& cluster, size_t node) {
  BlockingClient client(cluster.client_options());
  const auto leader = client.GetStatus(cluster.endpoint(cluster.WaitForLeader()));
  ASSERT_TRUE(leader.ok()) << leader.status();
  EXPECT_TRUE(Eventually([&] {
    const auto status = client.GetStatus(cluster.endpoint(node), {.timeout = 1'000ms});
    return status.ok() && status->applied_index >= leader->applied_index;
  })) << cluster.ReadLog(node);
}

std::string FailureOf(const ClientOptions& options) {
  BlockingClient client(options);
  const auto lock = client.GetLock("anything", {.timeout = 1'500ms});
  return lock.ok() ? "no failure" : std::string(lock.status().message());
}

TEST(SecureCluster, ServesWhoeverHasACertificateOfItsAuthority) {
  const Files files;
  Cluster cluster(3, files.NodeFlags());
  cluster.set_client_tls(files.Client());
  cluster.StartAllAlike();
  BlockingClient client(cluster.client_options());
  auto session = client.OpenSession({});
  ASSERT_TRUE(session.ok()) << session.status();
  EXPECT_TRUE(session->Acquire("a", {.wait = kPatience}).granted());

  const testing::ProcessResult by_variables =
      testing::RunProcess("lockctl", {"get", "a", "--endpoints", cluster.endpoints()},
                          {.environment = {"LOCKD_AUTHORITY=" + files.Path("authority.crt"),
                                           "LOCKD_CERTIFICATE=" + files.Path("billing.crt"),
                                           "LOCKD_KEY=" + files.Path("billing.key")}});
  EXPECT_EQ(by_variables.exit_status, 0) << by_variables.error;

  ClientOptions options = cluster.client_options();
  options.tls = {};
  EXPECT_THAT(FailureOf(options), HasSubstr("speaks only TLS: give --authority"));
  options.tls = {.authority = files.Path("authority.crt")};
  EXPECT_THAT(FailureOf(options), HasSubstr("only clients with a certificate"));
  const Files others;
  options.tls = others.Client();
  EXPECT_THAT(FailureOf(options), HasSubstr("has a certificate of another authority"));
  // The port for nodes believes no client, even with a good certificate.
  options.tls = files.Client();
  options.endpoints = {cluster.peer_address(0)};
  EXPECT_THAT(FailureOf(options), HasSubstr("refuses this program's certificate"));
  EXPECT_THAT(cluster.ReadLog(0), HasSubstr("has the certificate of a client (billing)"));
}

// The first lines of the document, as they stand there; only folder and ports are the test's own.
TEST(SecureCluster, TheThreeCommandsOfTheDocumentMakeOne) {
  const TempDirectory directory;
  std::ifstream document("server/docs/security.md");
  std::vector<testing::Words> commands;
  bool is_code = false;
  for (std::string line; commands.size() < 3 && std::getline(document, line);) {
    if (line == "```") is_code = !is_code;
    if (!is_code || line == "```") continue;
    testing::Words words = absl::StrSplit(line, ' ');
    for (std::string& word : words) {
      if (word == "tls" || absl::StartsWith(word, "tls/")) word = directory.path() / word;
    }
    commands.push_back(std::move(words));
  }
  ASSERT_EQ(commands.size(), 3u);
  const std::string client_address = absl::StrCat("127.0.0.1:", PickPort());
  const testing::ProcessOptions options{
      .environment = {"LOCKD_DATA_DIR=" + (directory.path() / "data").string(),
                      "LOCKD_CLIENT_LISTEN=" + client_address,
                      absl::StrCat("LOCKD_PEER_LISTEN=127.0.0.1:", PickPort()),
                      "LOCKD_ENDPOINTS=" + client_address}};
  const auto arguments = [&commands](size_t command) {
    return testing::Words(commands[command].begin() + 1, commands[command].end());
  };
  const testing::ProcessResult made = testing::RunProcess(commands[0][0], arguments(0), options);
  ASSERT_EQ(made.exit_status, 0) << made.error;
  testing::Process node = testing::Process::Start(commands[1][0], arguments(1), options);
  ASSERT_NE(node.AwaitError("clients at"), "");
  const testing::ProcessResult status = testing::RunProcess(commands[2][0], arguments(2), options);
  EXPECT_EQ(status.exit_status, 0) << status.error;
  EXPECT_THAT(status.output, HasSubstr("leader"));
}

TEST(SecureCluster, AClientWithTlsIsToldThatANodeHasNone) {
  const Files files;
  Cluster cluster(1);
  cluster.StartAllAlike();
  cluster.set_client_tls(files.Client());
  EXPECT_THAT(FailureOf(cluster.client_options()), HasSubstr("speaks no TLS (start lockd there"));
}

TEST(SecureCluster, ChangedCertificatesAreTakenOverAndWrongOnesAreNot) {
  Files files;
  Cluster cluster(1, files.NodeFlags());
  cluster.set_client_tls(files.Client());
  cluster.StartAllAlike();
  BlockingClient client(cluster.client_options());
  auto session = client.OpenSession({});
  ASSERT_TRUE(session.ok()) << session.status();
  const AcquireResult held = session->Acquire("a", {.wait = kPatience});
  ASSERT_TRUE(held.granted());
  const auto log_says = [&](const std::string& text) {
    return Eventually([&] { return cluster.ReadLog(0).find(text) != std::string::npos; });
  };

  fs::rename(files.Path("node.key"), files.Path("old.key"));
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(log_says("the certificates stay as they were: key"));
  EXPECT_EQ(FailureOf(cluster.client_options()), "no failure");

  fs::remove(files.Path("node.crt"));
  files.Make();
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(log_says("new connections use the changed certificate"));
  EXPECT_EQ(FailureOf(cluster.client_options()), "no failure");
  EXPECT_TRUE(held.lock.held());
}

// Each session has a connection of its own. LOCKD_CROWD=500 measures more than CI does.
TEST(SecureCrowd, ComesBackAfterAFailoverAndNobodyLosesALock) {
  size_t count = 100;
  if (const char* const asked = std::getenv("LOCKD_CROWD")) {
    ASSERT_TRUE(absl::SimpleAtoi(asked, &count));
  }
  rlimit descriptors{};
  getrlimit(RLIMIT_NOFILE, &descriptors);
  descriptors.rlim_cur = descriptors.rlim_max;
  setrlimit(RLIMIT_NOFILE, &descriptors);
  const Files files;
  // LOCKD_CROWD_PLAIN=1 shows what all this takes without any handshake.
  const bool has_tls = std::getenv("LOCKD_CROWD_PLAIN") == nullptr;
  Cluster cluster(3, has_tls ? files.NodeFlags() : std::vector<std::string>());
  cluster.set_more_flags({"--client-connections-max", absl::StrCat(count * 3 / 2)});
  if (has_tls) cluster.set_client_tls(files.Client());
  cluster.StartAllAlike();
  std::atomic<size_t> answered = 0;
  std::atomic<size_t> served = 0;
  BlockingClient client(cluster.client_options());
  std::vector<std::pair<BlockingSession, DistributedLock>> crowd;
  for (size_t i = 0; i < count; ++i) {
    auto session = client.OpenSession({.ttl = 30s, .operation_timeout = kPatience});
    ASSERT_TRUE(session.ok()) << session.status();
    crowd.emplace_back(*std::move(session), DistributedLock());
  }
  for (size_t i = 0; i < count; ++i) crowd[i].second = crowd[i].first.Acquire(absl::StrCat(i)).lock;

  const size_t leader = cluster.WaitForLeader();
  const auto resumptions_elsewhere = [&] {
    uint64_t sum = 0;
    for (const size_t node : {(leader + 1) % 3, (leader + 2) % 3}) {
      const auto status = client.GetStatus(cluster.endpoint(node), {.timeout = kPatience});
      for (const auto& metric : status.value().metrics) {
        if (metric.name == "tls_resumptions") sum += metric.value;
      }
    }
    return sum;
  };
  const uint64_t resumed_before = resumptions_elsewhere();
  const auto since = Clock::now();
  cluster.Kill(leader);
  for (const auto& [session, lock] : crowd) {
    session.async().Acquire("0", {.wait = kTry}, [&](const AcquireResult& result) {
      if (result.status == AcquireStatus::kBusy) ++served;
      ++answered;
    });
  }
  EXPECT_TRUE(Eventually([&] { return answered == count; }));
  std::cout << "[ measured ] " << served << " clients were served again after "
            << std::chrono::duration_cast<milliseconds>(Clock::now() - since).count() << " ms\n";
  EXPECT_EQ(served, count);
  EXPECT_TRUE(
      std::all_of(crowd.begin(), crowd.end(), [](const auto& one) { return one.second.held(); }));
  // Tickets are valid on every node. A node refreshes its numbers five times a second.
  EXPECT_TRUE(!has_tls ||
              Eventually([&] { return resumptions_elsewhere() - resumed_before >= count; }));
  for (const size_t node : {(leader + 1) % 3, (leader + 2) % 3}) {
    const auto status = client.GetStatus(cluster.endpoint(node), {.timeout = kPatience});
    ASSERT_TRUE(status.ok()) << status.status();
    std::cout << "[ measured ] " << status->role << " of term " << status->term;
    for (const auto& metric : status->metrics) {
      if (absl::StartsWith(metric.name, "tls_"))
        std::cout << ", " << metric.name << " " << metric.value;
    }
    std::cout << '\n';
  }
}

// Plain to TLS and back, one node after the other:
//
//   plain ──► optional ──► clients change ──► required ──► optional ──► clients change ──► plain
TEST(SecureMove, AClusterMovesToTlsAndBackUnderLoadAndNoLockIsLost) {
  const Files files;
  Cluster cluster(3);
  cluster.StartAllAlike();
  const auto restart_all = [&cluster](const std::vector<std::string>& flags) {
    cluster.set_more_flags(flags);
    for (size_t node = 0; node < cluster.size(); ++node) {
      EXPECT_EQ(cluster.Stop(node), 0);
      cluster.Start(node);
      WaitUntilCaughtUp(cluster, node);
    }
  };
  const auto hold = [](BlockingClient& client, const std::string& name) {
    auto session = client.OpenSession({.ttl = 60s, .operation_timeout = kPatience});
    EXPECT_TRUE(session.ok()) << session.status();
    AcquireResult result = session->Acquire(name, {.wait = kPatience});
    EXPECT_TRUE(result.granted());
    return std::make_pair(*std::move(session), std::move(result.lock));
  };

  {
    BlockingClient plain(cluster.client_options());
    const auto held = hold(plain, "from plain to both");
    Load load(cluster, 2, 2);
    restart_all(files.NodeFlags("optional"));
    EXPECT_TRUE(load.Goes(10));
    EXPECT_TRUE(held.second.held());
  }
  {
    cluster.set_client_tls(files.Client());
    BlockingClient secure(cluster.client_options());
    const auto held = hold(secure, "with TLS");
    Load load(cluster, 2, 2);
    restart_all(files.NodeFlags());
    EXPECT_TRUE(load.Goes(10));
    restart_all(files.NodeFlags("optional"));
    EXPECT_TRUE(load.Goes(10));
    EXPECT_TRUE(held.second.held());
  }
  {
    cluster.set_client_tls({});
    BlockingClient plain(cluster.client_options());
    const auto held = hold(plain, "from both to plain");
    Load load(cluster, 2, 2);
    restart_all({});
    EXPECT_TRUE(load.Goes(10));
    EXPECT_TRUE(held.second.held());
  }
}

}  // namespace
}  // namespace lockd::e2e
