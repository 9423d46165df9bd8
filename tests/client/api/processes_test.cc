// Cached locks and tickets among real processes, over a failover of three real nodes.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <new>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include "absl/strings/str_split.h"
#include "protocol/base/check.h"
#include "tests/client/other_process.h"
#include "tests/support/cluster.h"

namespace lockd {
namespace {

constexpr int kWorkers = 8;
constexpr int kRounds = 8;
// In each round all workers compete for the lock, and one continues after the others are done.
constexpr int kFewSections = 3;
constexpr int kManySections = 200;
constexpr int kSectionsOfRound = kManySections + (kWorkers - 1) * kFewSections;

// In memory that all processes share.
struct Board {
  std::atomic<int> round{0};
  std::atomic<int> inside{0};
  std::atomic<int> sections{0};
  std::atomic<int> holds{0};
  std::atomic<uint64_t> token{0};
  std::array<char, 4'096> ticket{};
};

class Processes : public ::testing::Test {
 protected:
  ~Processes() override { munmap(board_, sizeof(Board)); }

  static Board* MapBoard() {
    void* const memory =
        mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    LOCKD_CHECK(memory != MAP_FAILED, "no shared memory");
    return new (memory) Board;
  }
  // Opens a session whose TTL outlasts any failover.
  static BlockingSession OpenAt(BlockingClient& client) {
    SessionOptions options;
    options.ttl = std::chrono::minutes(2);
    absl::StatusOr<BlockingSession> session;
    const bool is_open = e2e::Eventually([&] {
      session = client.OpenSession(options);
      return session.ok();
    });
    LOCKD_CHECK(is_open, session.status().message());
    return *session;
  }
  static ClientOptions OptionsFor(const std::string& endpoints) {
    ClientOptions options;
    options.endpoints = absl::StrSplit(endpoints, ',');
    return options;
  }
  static bool EndsWell(pid_t child) {
    int status = -1;
    return waitpid(child, &status, 0) == child && status == 0;
  }

  void RunSection(CachedLock& lock) {
    const std::unique_lock guard(lock);
    const int others = board_->inside++;
    LOCKD_CHECK(others == 0, "two sections at once");
    const uint64_t before = board_->token.exchange(lock.token().value());
    LOCKD_CHECK(before <= lock.token().value(), "a section under an older token");
    if (before != lock.token().value()) ++board_->holds;
    // On a busy machine, a yield in every section would outlast the process's minute.
    if (board_->sections % 8 == 0) std::this_thread::yield();
    ++board_->sections;
    --board_->inside;
  }
  // Between rounds, the last holder keeps the lock cached although no section is in progress.
  void Work(int worker, const std::string& endpoints) {
    BlockingClient client(OptionsFor(endpoints));
    CachedLock lock(OpenAt(client), "count");
    for (int round = 1; round <= kRounds; ++round) {
      const bool has_begun = e2e::Eventually([&] { return board_->round >= round; });
      LOCKD_CHECK(has_begun, "round ", round, " does not begin");
      const int sections = round % kWorkers == worker ? kManySections : kFewSections;
      for (int i = 0; i < sections; ++i) RunSection(lock);
    }
  }

  Board* const board_ = MapBoard();
};

TEST_F(Processes, SectionsOfCachedLocksExcludeEachOtherOverAFailover) {
  std::deque<OtherProcess> workers;
  for (int worker = 0; worker < kWorkers; ++worker) {
    workers.emplace_back([this, worker](const std::string& endpoints) {
      Work(worker, endpoints);
      _exit(0);
    });
  }
  e2e::Cluster cluster(3);
  cluster.StartAllAlike();
  std::vector<pid_t> children;
  children.reserve(workers.size());
  for (OtherProcess& worker : workers) children.push_back(worker.Start(cluster.endpoints()));
  for (int round = 1; round <= kRounds && !HasFailure(); ++round) {
    board_->round = round;
    if (round == kRounds / 2) cluster.Kill(cluster.WaitForLeader());
    EXPECT_TRUE(e2e::Eventually([&] { return board_->sections == round * kSectionsOfRound; }))
        << "round " << round;
  }
  for (const pid_t child : children) EXPECT_TRUE(EndsWell(child));
  // The worker with many sections releases the lock only when another worker needs it.
  EXPECT_LE(board_->holds.load(), kRounds * 2 * kWorkers * kFewSections);
}

TEST_F(Processes, ALockOutlivesItsProcessAndItsLeaderByATicket) {
  OtherProcess first([this](const std::string& endpoints) {
    BlockingClient client(OptionsFor(endpoints));
    const BlockingSession session = OpenAt(client);
    const AcquireResult held = session.Acquire("a");
    board_->token = held.lock.token().value();
    const absl::StatusOr<std::string> ticket = session.WriteTicket();
    LOCKD_CHECK(ticket.ok(), ticket.status().message());
    ticket->copy(board_->ticket.data(), board_->ticket.size() - 1);
    _exit(0);
  });
  e2e::Cluster cluster(3);
  const size_t leader = cluster.StartAllAlike();
  ASSERT_TRUE(EndsWell(first.Start(cluster.endpoints())));
  cluster.Kill(leader);
  cluster.WaitForLeader();

  BlockingClient client(cluster.client_options());
  const absl::StatusOr<BlockingResumedSession> resumed =
      client.ResumeSession(board_->ticket.data());
  ASSERT_TRUE(resumed.ok()) << resumed.status();
  ASSERT_EQ(resumed->locks.size(), 1u);
  EXPECT_TRUE(resumed->locks[0].held());
  EXPECT_EQ(resumed->locks[0].token().value(), board_->token.load());
  EXPECT_EQ(OpenAt(client).Acquire("a", {.wait = kTry}).status, AcquireStatus::kBusy);
}

}  // namespace
}  // namespace lockd
