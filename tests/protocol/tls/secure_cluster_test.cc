// Tests real processes with TLS: which peers are accepted, and which error the others get.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/net/spare_budget.h"
#include "tests/e2e/load.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// The output of `lockd certificates`, in a temporary directory.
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

// Under load, nodes are never exactly in sync. Check that this node has caught up with the leader's
// state of a moment ago.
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
  EXPECT_EQ(session->Acquire("a", {.wait = kPatience}).status, AcquireStatus::kGranted);

  const testing::ProcessResult by_variables =
      testing::RunProcess("lockctl", {"get", "a", "--endpoints", cluster.endpoints()},
                          {.environment = {"LOCKD_AUTHORITY=" + files.Path("authority.crt"),
                                           "LOCKD_CERTIFICATE=" + files.Path("billing.crt"),
                                           "LOCKD_KEY=" + files.Path("billing.key")}});
  EXPECT_EQ(by_variables.exit_status, 0) << by_variables.error;

  ClientOptions options = cluster.client_options();
  options.tls = {};
  EXPECT_THAT(FailureOf(options), HasSubstr("speaks only TLS: set the client's authority"));
  options.tls = {.authority = files.Path("authority.crt")};
  EXPECT_THAT(FailureOf(options), HasSubstr("only clients with a certificate"));
  const Files others;
  options.tls = others.Client();
  EXPECT_THAT(FailureOf(options), HasSubstr("has a certificate from an untrusted CA"));
  // The peer port rejects clients, even if their certificate is valid.
  options.tls = files.Client();
  options.endpoints = {cluster.peer_address(0)};
  EXPECT_THAT(FailureOf(options), HasSubstr("refuses this program's certificate"));
  EXPECT_TRUE(cluster.AwaitLog(0, "has a client certificate (billing)"));
}

TEST(SecureCluster, ListingAPrefixNeedsTheRightToReadAllOfIt) {
  const Files files;
  Cluster cluster(1, files.NodeFlags());
  cluster.set_client_tls(files.Client());
  cluster.StartAllAlike();
  BlockingClient client(cluster.client_options());
  const AcquireResult hidden = client.Acquire("billing/us/1", {.wait = kPatience});
  ASSERT_TRUE(hidden.granted());
  const Policy policy{
      .rules = {{.who = {"billing"}, .may = {Verb::kRead}, .names = {"billing/eu/"}},
                {.who = {"billing"}, .may = {Verb::kPolicy}}}};
  const ReadOptions read{.timeout = kPatience};
  ASSERT_EQ(client.async().SetPolicy(policy, read, boost::asio::use_future).get(),
            absl::OkStatus());
  EXPECT_TRUE(absl::IsPermissionDenied(client.ListLocks("billing/", read).status()));
  EXPECT_TRUE(client.ListLocks("billing/eu/", read).value().empty());
  EXPECT_TRUE(client.ListLocks("", read).value().empty());
}

// Runs the first commands of the document verbatim, except for the directory and the ports.
TEST(SecureCluster, TheThreeCommandsOfTheDocumentMakeOne) {
  const TempDirectory directory;
  std::ifstream document("docs/operations/certificates.md");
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
  EXPECT_THAT(FailureOf(cluster.client_options()), HasSubstr("does not use TLS (start that node"));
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
  EXPECT_TRUE(log_says("the previous ones stay in use: cannot load the key"));
  EXPECT_EQ(FailureOf(cluster.client_options()), "no failure");

  fs::remove(files.Path("node.crt"));
  files.Make();
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(log_says("reloaded the TLS files; new connections use the certificate"));
  EXPECT_EQ(FailureOf(cluster.client_options()), "no failure");
  EXPECT_TRUE(held.lock.held());
}

// Kills the leader while many sessions each have a connection and a lock. LOCKD_CROWD=10000
// measures more sessions, and LOCKD_CROWD_PLAIN=1 measures without TLS.
class SecureCrowd : public ::testing::Test {
 protected:
  using Metrics = std::map<std::string, uint64_t>;
  // With standbys a session takes three file descriptors.
  static constexpr size_t kPerProcessMax = 5'000;

  void Gather(bool has_standbys) {
    if (asked_ != nullptr) {
      ASSERT_TRUE(absl::SimpleAtoi(asked_, &count_));
    }
    rlimit descriptors{};
    getrlimit(RLIMIT_NOFILE, &descriptors);
    descriptors.rlim_cur = descriptors.rlim_max;
    setrlimit(RLIMIT_NOFILE, &descriptors);
    cluster_.set_more_flags({"--client-connections-max", absl::StrCat(count_ * 3 / 2)});
    testing::ProcessOptions options{.has_input = true};
    if (has_tls_) {
      cluster_.set_client_tls(files_.Client());
      options.environment = {"LOCKD_AUTHORITY=" + files_.Client().authority,
                             "LOCKD_CERTIFICATE=" + files_.Client().certificate,
                             "LOCKD_KEY=" + files_.Client().key};
    }
    cluster_.StartAllAlike();
    client_.emplace(cluster_.client_options());
    for (size_t first = 0; first < count_; first += kPerProcessMax) {
      crowd_.push_back(Process::Start("e2e_crowd",
                                      {cluster_.endpoints(), absl::StrCat(first, "/"),
                                       absl::StrCat(std::min(kPerProcessMax, count_ - first)),
                                       has_standbys ? "standby" : "alone"},
                                      options));
    }
    for (Process& process : crowd_) ASSERT_NE(process.AwaitOutput("opened", 15min), "");
    for (size_t node = 0; has_standbys && node < cluster_.size(); ++node) {
      ASSERT_TRUE(Eventually([&] { return MetricsOf(node)["client_connections"] >= count_; }));
    }
    AskAll("lock", "locked");
    leader_ = cluster_.WaitForLeader();
  }

  // Returns the sum of the numbers in the replies.
  size_t AskAll(const std::string& command, const std::string& answer) {
    for (const Process& process : crowd_) process.WriteLine(command);
    size_t sum = 0;
    for (Process& process : crowd_) {
      size_t number = 0;
      const std::string line = process.AwaitOutput(answer, 5min);
      if (absl::SimpleAtoi(absl::StripPrefix(line, answer), &number)) sum += number;
    }
    return sum;
  }

  void FailOver() {
    const auto since = Clock::now();
    cluster_.Kill(leader_);
    const size_t served = AskAll("ask", "served");
    std::cout << "[ measured ] " << served << " clients were served again after "
              << std::chrono::duration_cast<milliseconds>(Clock::now() - since).count() << " ms\n";
    EXPECT_EQ(served, count_);
    EXPECT_EQ(AskAll("look", "held"), count_);
  }

  Metrics MetricsOf(size_t node) {
    ++status_calls_;
    const auto status = client_->GetStatus(cluster_.endpoint(node), {.timeout = kPatience});
    if (!status.ok()) return {};
    Metrics metrics{{"term", status->term}};
    for (const auto& metric : status->metrics) metrics[metric.name] = metric.value;
    return metrics;
  }

  // Reads the surviving nodes. A node refreshes its metrics five times per second, and the values
  // returned were sampled after this call began.
  uint64_t SumOfSurvivors(const std::string& name) {
    uint64_t sum = 0;
    for (const size_t node : {(leader_ + 1) % 3, (leader_ + 2) % 3}) {
      const uint64_t cpu_us = MetricsOf(node)["process_cpu_us"];
      Metrics metrics;
      EXPECT_TRUE(Eventually([&] {
        metrics = MetricsOf(node);
        return metrics["process_cpu_us"] > cpu_us;
      }));
      std::cout << "[ measured ] node " << node + 1;
      for (const char* shown :
           {"term", "tls_handshakes", "tls_resumptions", "longest_turn_cpu_us", "rss_bytes"}) {
        std::cout << ", " << shown << " " << metrics[shown];
      }
      std::cout << '\n';
      sum += metrics[name];
    }
    return sum;
  }

  const char* const asked_ = std::getenv("LOCKD_CROWD");
  const bool has_tls_ = std::getenv("LOCKD_CROWD_PLAIN") == nullptr;
  size_t count_ = 100;
  const Files files_;
  Cluster cluster_{3, has_tls_ ? files_.NodeFlags() : std::vector<std::string>()};
  std::optional<BlockingClient> client_;
  std::vector<Process> crowd_;
  size_t leader_ = 0;
  size_t status_calls_ = 0;
};

TEST_F(SecureCrowd, ComesBackAfterAFailoverAndNobodyLosesALock) {
  ASSERT_NO_FATAL_FAILURE(Gather(/*has_standbys=*/false));
  const uint64_t before = SumOfSurvivors("tls_resumptions");
  FailOver();
  // TLS session tickets are valid on every node. A session that has its two spares by now needs none.
  const size_t with_spares = std::min(count_, crowd_.size() * client::SpareBudget::kSparesMax / 2);
  EXPECT_GE(SumOfSurvivors("tls_resumptions") - before, has_tls_ ? count_ - with_spares : 0);
}

TEST_F(SecureCrowd, WithStandbysComesBackWithoutHandshakes) {
  ASSERT_NO_FATAL_FAILURE(Gather(/*has_standbys=*/true));
  const uint64_t before = SumOfSurvivors("tls_handshakes");
  status_calls_ = 0;  // each status call is also a handshake
  FailOver();
  const uint64_t handshakes = SumOfSurvivors("tls_handshakes") - before;
  // If the machine is overloaded, sessions time out and dial again.
  if (asked_ == nullptr) {
    EXPECT_LE(handshakes, status_calls_ + count_ / 10);
  }
}

// How many sockets of this process are connected to a node.
size_t ConnectionsTo(const Cluster& cluster) {
  size_t count = 0;
  for (int file = 0; file < 1'024; ++file) {
    sockaddr_in peer{};
    socklen_t size = sizeof(peer);
    if (getpeername(file, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
    for (size_t node = 0; node < cluster.size(); ++node) {
      if (ntohs(peer.sin_port) == cluster.client_port(node)) ++count;
    }
  }
  return count;
}

TEST(SecureCluster, StandbysAreNotForAForkedChildAndEndWithTheSession) {
  const Files files;
  Cluster cluster(3, files.NodeFlags());
  cluster.set_client_tls(files.Client());
  cluster.StartAllAlike();
  ClientOptions options = cluster.client_options();
  options.standby_connections = true;
  boost::asio::io_context context;
  Client client(context, options);
  absl::StatusOr<Session> session;
  client.OpenSession({.operation_timeout = kPatience},
                     [&session](absl::StatusOr<Session> opened) { session = std::move(opened); });
  ASSERT_TRUE(Eventually([&] {
    context.poll();
    return session.ok() && ConnectionsTo(cluster) == 3;
  }));

  const pid_t child = fork();
  if (child == 0) _exit(static_cast<int>(ConnectionsTo(cluster)));
  int status = -1;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);

  session->Close([](const absl::Status&) {});
  context.run_for(kPatience);
  EXPECT_TRUE(context.stopped());  // it has run out of work
  EXPECT_EQ(ConnectionsTo(cluster), 0u);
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
