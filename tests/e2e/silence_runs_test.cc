// The leader goes silent while clients hold locks and wait in queues. lockd, lockctl and the C++
// client use their defaults. No lock or queue position may be lost, and the next leader must soon
// serve every client.
//
// To measure more runs than CI does:
//   LOCKD_SILENCE_RUNS=100 build/release/bin/faults_test --gtest_filter='Silence.*'
//
// The clients run on a separate machine, which an isolated leader cannot reach either.
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/e2e/machines.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

constexpr size_t kNodes = 3;
constexpr size_t kClients = kNodes;  // the index of the clients' machine
constexpr size_t kLocks = 3;

int Runs() {
  int runs = 5;
  const char* const asked = std::getenv("LOCKD_SILENCE_RUNS");
  if (asked != nullptr) {
    EXPECT_TRUE(absl::SimpleAtoi(asked, &runs)) << asked;
  }
  return runs;
}

class Silence : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.set_more_flags({"--tls", "optional"});
    for (size_t node = 0; node < kNodes; ++node) {
      cluster_.set_host(node, Machines::Address(node));
    }
    for (size_t node = 0; node < kNodes; ++node) Start(node);
    cluster_.WaitForLeader();
    cluster_.WaitUntilAlike();
    observer_.emplace(cluster_.client_options());
    machines_.On(kClients, [this] { program_.emplace(cluster_.client_options()); });
    auto session = program_->OpenSession();
    ASSERT_TRUE(session.ok()) << session.status();
    session_ = *std::move(session);
    held_ = session_.Acquire("held by a program");
    ASSERT_TRUE(held_.granted()) << held_.ToStatus();
  }

  void Start(size_t node) {
    machines_.On(node, [&] { cluster_.Start(node); });
  }

  // Runs lockctl with a command that prints `up` and then waits for a line of input.
  Process Lock(const std::string& name, const testing::Words& flags = {}) {
    testing::Words words = {"lock", name};
    words.insert(words.end(), flags.begin(), flags.end());
    words.insert(words.end(), {"--", "sh", "-c", "echo up; read line"});
    std::optional<Process> started;
    machines_.On(kClients, [&] {
      started.emplace(
          Process::Start("lockctl", words,
                         {.environment = {absl::StrCat("LOCKD_ENDPOINTS=", cluster_.endpoints())},
                          .has_input = true}));
    });
    return *std::move(started);
  }
  static void ExpectToHold(Process& lockctl) {
    EXPECT_EQ(lockctl.AwaitOutput("up"), "up") << lockctl.error();
  }
  static void ExpectToEndWell(Process& lockctl) {
    lockctl.WriteLine("");
    EXPECT_EQ(lockctl.Await(), 0) << lockctl.error();
  }
  void AwaitWaiters(uint64_t count) {
    EXPECT_TRUE(Eventually([&] {
      const auto sessions = observer_->ListSessions();
      uint64_t waiters = 0;
      if (sessions.ok()) {
        for (const SessionRecord& each : *sessions) waiters += each.waiters;
      }
      return sessions.ok() && waiters == count;
    })) << count;
  }

  // Returns how often each session has been attached, according to this node.
  static std::map<SessionId, uint64_t> AttachesSeenBy(BlockingClient& client) {
    std::map<SessionId, uint64_t> attaches;
    const auto sessions = client.ListSessions({.stale = true, .timeout = milliseconds(500)});
    if (!sessions.ok()) return attaches;
    for (const SessionRecord& each : *sessions) attaches[each.session_id] = each.epoch;
    return attaches;
  }

  // Waits until the next leader has attached all sessions.
  void AwaitAttached(const std::map<SessionId, uint64_t>& before, BlockingClient& others) {
    EXPECT_TRUE(Eventually([&] {
      const std::map<SessionId, uint64_t> now = AttachesSeenBy(others);
      return std::all_of(before.begin(), before.end(), [&now](const auto& session) {
        const auto found = now.find(session.first);
        return found != now.end() && found->second > session.second;
      });
    }));
  }

  // Performs every run, with locks and waiters that could be lost.
  void Repeat(const std::function<void(size_t)>& silence, const std::function<void(size_t)>& end) {
    std::vector<int64_t> served_ms;
    for (int run = 0; run < Runs() && !HasFailure(); ++run) {
      served_ms.push_back(RunOnce(silence, end));
    }
    std::sort(served_ms.begin(), served_ms.end());
    std::cout << "[ measured ] the slowest client was served again after " << served_ms.back()
              << " ms, in half of " << served_ms.size() << " runs within "
              << served_ms[served_ms.size() / 2] << " ms\n";
  }

  int64_t RunOnce(const std::function<void(size_t)>& silence,
                  const std::function<void(size_t)>& end) {
    std::vector<Process> holders;
    std::vector<Process> waiters;
    holders.reserve(kLocks);
    waiters.reserve(kLocks);
    for (size_t i = 0; i < kLocks; ++i) holders.push_back(Lock(absl::StrCat("job", i)));
    for (Process& each : holders) ExpectToHold(each);
    for (size_t i = 0; i < kLocks; ++i) waiters.push_back(Lock(absl::StrCat("job", i)));
    AwaitWaiters(kLocks);

    const size_t leader = cluster_.WaitForLeader();
    cluster_.WaitUntilAlike();
    ClientOptions options = cluster_.client_options();
    options.endpoints = {cluster_.endpoint((leader + 1) % kNodes)};
    BlockingClient others(options);
    const std::map<SessionId, uint64_t> before = AttachesSeenBy(others);
    EXPECT_EQ(before.size(), 2 * kLocks + 1);

    const auto since = Clock::now();
    silence(leader);
    AwaitAttached(before, others);
    const auto served = std::chrono::duration_cast<milliseconds>(Clock::now() - since);
    end(leader);

    for (Process& each : holders) ExpectToEndWell(each);
    for (Process& each : waiters) {
      ExpectToHold(each);
      ExpectToEndWell(each);
      EXPECT_EQ(each.error().find("waiting again"), std::string::npos) << each.error();
    }
    EXPECT_TRUE(held_.lock.held());
    cluster_.WaitUntilAlike();
    return served.count();
  }

  // Kills several lockctl processes at once, each holding a lock with one waiter. Waits until every
  // waiter holds its lock.
  milliseconds KillHolders(size_t count) {
    std::vector<Process> holders;
    std::vector<Process> waiters;
    holders.reserve(count);
    waiters.reserve(count);
    for (size_t i = 0; i < count; ++i) holders.push_back(Lock(absl::StrCat("job", i)));
    for (Process& each : holders) ExpectToHold(each);
    for (size_t i = 0; i < count; ++i) waiters.push_back(Lock(absl::StrCat("job", i)));
    AwaitWaiters(count);
    const auto since = Clock::now();
    for (const Process& each : holders) each.Signal(SIGKILL);
    for (Process& each : waiters) ExpectToHold(each);
    const auto free = std::chrono::duration_cast<milliseconds>(Clock::now() - since);
    for (Process& each : waiters) ExpectToEndWell(each);
    return free;
  }

  Machines machines_{kNodes + 1};
  Cluster cluster_{kNodes};
  std::optional<BlockingClient> observer_;
  std::optional<BlockingClient> program_;
  BlockingSession session_;
  AcquireResult held_;
};

TEST_F(Silence, OfALeaderThatIsStoppedCostsNobodyAnything) {
  Repeat([this](size_t leader) { cluster_.process(leader).Signal(SIGSTOP); },
         [this](size_t leader) { cluster_.process(leader).Signal(SIGCONT); });
}

TEST_F(Silence, OfALeaderThatIsCutOffCostsNobodyAnything) {
  Repeat([this](size_t leader) { machines_.Cut(leader); }, [this](size_t) { machines_.HealAll(); });
}

TEST_F(Silence, OfALeaderThatIsKilledCostsNobodyAnything) {
  Repeat([this](size_t leader) { cluster_.Kill(leader); },
         [this](size_t leader) { Start(leader); });
}

TEST_F(Silence, OfLockctlFreesItsLockWithinSeconds) {
  constexpr int kSideBySideMax = 20;
  milliseconds longest{0};
  for (int left = Runs(); left > 0 && !HasFailure(); left -= kSideBySideMax) {
    longest = std::max(longest, KillHolders(static_cast<size_t>(std::min(left, kSideBySideMax))));
  }
  std::cout << "[ measured ] the lock of a killed lockctl was free after " << longest.count()
            << " ms at the latest, in " << Runs() << " runs\n";
  EXPECT_LT(longest, milliseconds(8'000));  // 6 s on an idle machine
}

// Simulates a suspended laptop.
TEST_F(Silence, OfAWaiterThatOutlivesItsSessionEndsInTheQueue) {
  Process holder = Lock("job");
  ExpectToHold(holder);
  const testing::Words flags = {"--ttl", "1s", "--grace", "0s"};
  Process waiter = Lock("job", flags);
  Process late = Lock("job", {"--ttl", "1s", "--grace", "0s", "--wait", "1s"});
  AwaitWaiters(2);
  waiter.Signal(SIGSTOP);
  late.Signal(SIGSTOP);
  AwaitWaiters(0);
  late.Signal(SIGCONT);
  EXPECT_EQ(late.Await(), 124) << late.error();
  waiter.Signal(SIGCONT);
  AwaitWaiters(1);
  ExpectToEndWell(holder);
  ExpectToHold(waiter);
  ExpectToEndWell(waiter);
}

}  // namespace
}  // namespace lockd::e2e
