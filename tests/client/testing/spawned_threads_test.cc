// Tests that simulated time waits for the threads of FakeCluster::Spawn, whatever they do.
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>

#include <array>
#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class Spawn : public BlockingFixture {
 protected:
  void ExpectEveryStep(const std::function<void()>& work) {
    LeaderElection election(*client_, "a");
    std::atomic<int> steps = 0;
    const auto worker = cluster_.Spawn([&](const std::stop_token& stop) {
      const auto step = [&](auto&&...) {
        work();
        return ++steps > 0;
      };
      work();
      EXPECT_TRUE(election.Run(1s, step, stop).ok());
    });
    cluster_.Advance(5500ms);
    EXPECT_EQ(steps, 6);
    cluster_.TakeLock("a");
    cluster_.Advance(5s);
    EXPECT_EQ(steps, 6);
    cluster_.GiveBack("a");
    cluster_.Advance(0s);
    EXPECT_EQ(steps, 7);
  }
};

void WaitInRealTime() {
  std::promise<void> never;
  (void)never.get_future().wait_for(1ms);
}

TEST_F(Spawn, TimeWaitsForAStepThatSleeps) {
  ExpectEveryStep(WaitInRealTime);
}

TEST_F(Spawn, TimeWaitsForAStepThatCallsAnotherProcess) {
  ExpectEveryStep([] {
    std::array<char, 5> name = {"true"};
    const std::array<char*, 2> words = {name.data(), nullptr};
    pid_t child = 0;
    ASSERT_EQ(posix_spawnp(&child, name.data(), nullptr, nullptr, words.data(), environ), 0);
    EXPECT_EQ(waitpid(child, nullptr, 0), child);
  });
}

TEST_F(Spawn, TimeWaitsForAStepThatUsesAThreadPool) {
  boost::asio::thread_pool pool(2);
  ExpectEveryStep([&] { boost::asio::post(pool, boost::asio::use_future(&WaitInRealTime)).get(); });
}

TEST_F(Spawn, ATestCanEndDuringAnOutage) {
  LeaderElection election(*client_, "a");
  bool has_returned = false;
  {
    const auto worker = cluster_.Spawn([&](const std::stop_token& stop) {
      (void)election.Run(
          1s, [](auto&&...) { return true; }, stop);
      has_returned = true;
    });
    cluster_.Advance(1s);
    ASSERT_TRUE(election.leads());
    cluster_.SetUnreachable(true);
  }
  EXPECT_TRUE(has_returned);
}

TEST_F(Spawn, JoinAdvancesTheTimeForThreadsThatShareAMutex) {
  cluster_.TakeLock("busy");
  Lockable mutex(*client_, "a");
  const BootClock::time_point start = BootClock::now();
  std::vector<testing::FakeCluster::Thread> threads;
  threads.reserve(3);
  for (int i = 0; i < 3; ++i) {
    threads.push_back(cluster_.Spawn([&, wait = std::make_unique<std::chrono::seconds>(2)] {
      const std::lock_guard guard(mutex);
      EXPECT_EQ(client_->Acquire("busy", *wait).status, AcquireStatus::kTimedOut);
    }));
  }
  for (auto& thread : threads) thread.join();
  EXPECT_FALSE(threads.front().joinable());
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(BootClock::now() - start), 6s);
}

TEST_F(Spawn, ALockCanBeTakenInTheMiddleOfAStep) {
  LeaderElection election(*client_, "a");
  std::promise<void> has_begun;
  std::promise<void> may_go_on;
  const auto worker = cluster_.Spawn([&](const std::stop_token& stop) {
    const auto step = [&](auto&&...) {
      has_begun.set_value();
      may_go_on.get_future().wait();
      return false;
    };
    (void)election.Run(1s, step, stop);
  });
  has_begun.get_future().wait();
  cluster_.WantLock("a");
  cluster_.TakeLock("a");
  EXPECT_FALSE(election.leads());
  cluster_.SetUnreachable(true);
  may_go_on.set_value();
}

TEST_F(Spawn, ABusyThreadDoesNotHoldUpACallThatNeedsNoTime) {
  std::promise<void> may_end;
  const auto worker = cluster_.Spawn([ended = may_end.get_future()] { ended.wait(); });
  EXPECT_TRUE(client_->Acquire("a"));
  may_end.set_value();
}

void AdvanceBesideABusyThread() {
  testing::FakeCluster cluster;
  const auto worker = cluster.Spawn([] {
    for (;;) WaitInRealTime();
  });
  cluster.Advance(1s);
}

void EndWhileAThreadWaitsForAMutex() {
  testing::FakeCluster cluster;
  BlockingClient client(cluster.client_options());
  Lockable mutex(client, "a");
  cluster.TakeLock("a");
  const auto worker = cluster.Spawn([&] { const std::lock_guard guard(mutex); });
  cluster.Advance(1s);
  cluster.SetUnreachable(true);
}

TEST(SpawnDeathTest, AThreadThatStaysBusyIsNamed) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(AdvanceBesideABusyThread(), "Spawn has been busy for 30 s");
}

TEST(SpawnDeathTest, AThreadThatIgnoresItsStopTokenIsNamed) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(EndWhileAThreadWaitsForAMutex(), "Spawn has ignored its stop token");
}

}  // namespace
}  // namespace lockd
