// Restarts a cluster node by node, as an upgrade does, while clients use several kinds of locks.
#include <gtest/gtest.h>

#include <atomic>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include "tests/e2e/load.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

// Clients that read under two locks and occasionally write under one. They hold both names shared,
// and upgrade one hold to exclusive and downgrade it again.
class Readers {
 public:
  Readers(const Cluster& cluster, size_t clients) {
    for (size_t i = 0; i < clients; ++i) {
      threads_.emplace_back([this, options = cluster.client_options()] { Run(options); });
    }
  }
  ~Readers() { Stop(); }
  Readers(const Readers&) = delete;
  Readers& operator=(const Readers&) = delete;

  void Stop() {
    stopping_ = true;
    for (std::thread& thread : threads_) {
      if (thread.joinable()) thread.join();
    }
  }
  [[nodiscard]] bool Go(uint64_t reads, uint64_t writes) {
    const uint64_t reads_until = reads_ + reads;
    const uint64_t writes_until = writes_ + writes;
    return Eventually([&] { return reads_ >= reads_until && writes_ >= writes_until; });
  }
  [[nodiscard]] uint64_t failures() const { return failures_; }

 private:
  void Run(const ClientOptions& options) {
    BlockingClient client(options);
    auto session = client.OpenSession({.operation_timeout = kPatience});
    ASSERT_TRUE(session.ok()) << session.status();
    while (!stopping_) {
      LockRequest both{.claims = {{"page", LockMode::kShared}, {"index", LockMode::kShared}},
                       .options = {.wait = kPatience}};
      AcquireResult result = session->Acquire(std::move(both));
      if (!result.granted()) {
        ++failures_;
        continue;
      }
      Enter(&readers_);
      EXPECT_TRUE(result.lock.held());
      Leave(&readers_);
      if (session->Release(std::move(result.lock)) != ReleaseStatus::kReleased) ++failures_;
      ++reads_;

      result = session->Acquire("page", {.wait = kPatience, .mode = LockMode::kUpdate});
      if (!result.granted() ||
          !session->Convert(result.lock, LockMode::kExclusive, {.wait = kPatience}).converted()) {
        ++failures_;
        continue;
      }
      Enter(&writers_);
      EXPECT_TRUE(result.lock.held());
      Leave(&writers_);
      if (!session->Convert(result.lock, LockMode::kShared).converted()) ++failures_;
      if (session->Release(std::move(result.lock)) != ReleaseStatus::kReleased) ++failures_;
      ++writes_;
    }
  }
  void Enter(int* who) {
    const std::lock_guard<std::mutex> guard(mutex_);
    ++*who;
    EXPECT_TRUE(writers_ == 0 || (writers_ == 1 && readers_ == 0))
        << writers_ << " writers and " << readers_ << " readers";
  }
  void Leave(int* who) {
    const std::lock_guard<std::mutex> guard(mutex_);
    --*who;
  }

  std::atomic<bool> stopping_ = false;
  std::atomic<uint64_t> reads_ = 0;
  std::atomic<uint64_t> writes_ = 0;
  std::atomic<uint64_t> failures_ = 0;
  std::mutex mutex_;
  int readers_ = 0;  // current holders of page and index
  int writers_ = 0;  // current writers of page
  std::vector<std::thread> threads_;
};

TEST(Upgrade, ARollingRestartLosesNoLock) {
  Cluster cluster(3);
  cluster.StartAllAlike();
  BlockingClient client(cluster.client_options());
  const auto session = client.OpenSession({.operation_timeout = kPatience});
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult kept = session->Acquire("kept");
  ASSERT_TRUE(kept.granted()) << kept.ToStatus();
  Load load(cluster, 3, 2);
  Readers readers(cluster, 3);
  for (size_t node = 0; node < cluster.size(); ++node) {
    EXPECT_EQ(cluster.Stop(node), 0);
    cluster.Start(node);
    cluster.WaitUntilCaughtUp();
    ASSERT_TRUE(load.Goes(20) && readers.Go(10, 10)) << "after the restart of node " << node + 1;
  }
  readers.Stop();
  load.Stop();
  EXPECT_EQ(readers.failures(), 0u);
  EXPECT_EQ(load.failures(), 0u);
  EXPECT_TRUE(kept.lock.held());
  EXPECT_EQ(session->Release(std::move(kept.lock)), ReleaseStatus::kReleased);
  cluster.WaitUntilAlike();
}

}  // namespace
}  // namespace lockd::e2e
