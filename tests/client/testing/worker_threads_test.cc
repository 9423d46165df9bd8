// Tests that the simulated time of a FakeCluster does not outrun the test's own threads.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <stop_token>
#include <thread>
#include <vector>

#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using WorkerThreads = BlockingFixture;

void ComputeForAMoment() {
  const auto end = std::chrono::steady_clock::now() + 2ms;
  while (std::chrono::steady_clock::now() < end) {
  }
}

TEST_F(WorkerThreads, ALeaderTakesEveryStepThatIsDue) {
  LeaderElection election(*client_, "a");
  std::atomic<int> steps = 0;
  const std::jthread worker([&](const std::stop_token& stop) {
    ComputeForAMoment();
    const auto step = [&](const DistributedLock&, const std::stop_token&) {
      ComputeForAMoment();
      return ++steps > 0;
    };
    EXPECT_TRUE(election.Run(1s, step, stop).ok());
  });
  cluster_.Advance(5500ms);
  EXPECT_EQ(steps, 6);
  cluster_.TakeLock("a");
  cluster_.Advance(5s);
  EXPECT_EQ(steps, 6);
  cluster_.GiveBack("a");
  EXPECT_EQ(steps, 7);
}

TEST_F(WorkerThreads, AWaitTimesOutOnTime) {
  cluster_.TakeLock("a");
  Lockable mutex(*client_, "a");
  std::atomic<int> timeouts = 0;
  const std::jthread worker([&](const std::stop_token& stop) {
    while (!stop.stop_requested() && !mutex.try_lock_for(3s, stop)) {
      ComputeForAMoment();
      ++timeouts;
    }
  });
  cluster_.Advance(11s);
  EXPECT_EQ(timeouts, 3);
}

TEST_F(WorkerThreads, AThreadThatNeverBlocksDoesNotStopTheTime) {
  const AcquireResult result = client_->Acquire("a");
  const std::jthread spinner([](const std::stop_token& stop) {
    while (!stop.stop_requested()) ComputeForAMoment();
  });
  cluster_.SetUnreachable(true);
  cluster_.Advance(10s);
  EXPECT_FALSE(result.lock.held());
}

TEST_F(WorkerThreads, ThreadsThatPollDoNotStopTheTime) {
  const AcquireResult result = client_->Acquire("a");
  std::vector<std::jthread> pollers(4);
  for (std::jthread& poller : pollers) {
    poller = std::jthread([](const std::stop_token& stop) {
      std::promise<void> never;
      for (const auto future = never.get_future(); !stop.stop_requested();) future.wait_for(50us);
    });
  }
  cluster_.Advance(2min);
  EXPECT_TRUE(result.lock.held());
}

}  // namespace
}  // namespace lockd
