// Tests of RunWhileHeld against one real node.
#include <lockd/run_while_held.h>

#include <gtest/gtest.h>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/system_executor.hpp>
#include <future>
#include <stop_token>

#include <lockd/blocking_client.h>
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

TEST(RunWhileHeld, EndsWhenItsStepWantsTo) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult elected = session->Acquire("leader");
  int steps = 0;
  EXPECT_TRUE(RunWhileHeld(elected.lock, 0ms, [&](const std::stop_token& lost) {
    EXPECT_FALSE(lost.stop_requested());
    return ++steps < 3;
  }));
  EXPECT_EQ(steps, 3);
  EXPECT_TRUE(elected.lock.held());
}

TEST(RunWhileHeld, TakesNoStepAfterALossAndDoesNotWaitForTheNext) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult elected = session->Acquire("leader");
  int steps = 0;
  EXPECT_FALSE(RunWhileHeld(elected.lock, 24h, [&](const std::stop_token& /*lost*/) {
    session->async().Close([](const absl::Status&) {});
    return ++steps < 3;
  }));
  EXPECT_EQ(steps, 1);
  EXPECT_FALSE(
      RunWhileHeld(elected.lock, 0ms, [&](const std::stop_token&) { return ++steps < 3; }));
  EXPECT_EQ(steps, 1);
}

// This simulates a paused process: the deadline has passed, but the thread that reports the loss
// has not run yet.
TEST(RunWhileHeld, TakesNoStepAfterTheDeadlineWhenNobodyHasToldItOfTheLoss) {
  LoopbackNode node;
  std::promise<void> end;  // outlives the thread that waits for it, which the client joins
  const std::future<void> ended = end.get_future();
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession({.ttl = 1s});
  ASSERT_TRUE(session.ok()) << session.status();
  const AcquireResult elected = session->Acquire("leader");
  // The system executor runs the handler inline, so it blocks the I/O thread.
  const auto block = [&](const absl::StatusOr<LockRecord>&) { ended.wait(); };
  client.async().GetLock("a", {},
                         boost::asio::bind_executor(boost::asio::system_executor(), block));
  std::promise<void> nothing;
  const std::future<void> never = nothing.get_future();
  int steps = 0;
  EXPECT_FALSE(RunWhileHeld(elected.lock, 0ms, [&](const std::stop_token& over) {
    while (elected.lock.held()) never.wait_for(10ms);
    EXPECT_FALSE(over.stop_requested());
    return ++steps < 3;
  }));
  EXPECT_EQ(steps, 1);
  end.set_value();
}

TEST(RunWhileHeld, AStopEndsThePauseAndKeepsTheLock) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  const AcquireResult elected = session->Acquire("leader");
  std::stop_source stop;
  int steps = 0;
  const auto step = [&](const std::stop_token& over) {
    ++steps;
    stop.request_stop();
    EXPECT_TRUE(over.stop_requested());
    return true;
  };
  EXPECT_TRUE(RunWhileHeld(elected.lock, 24h, step, stop.get_token()));
  EXPECT_TRUE(RunWhileHeld(elected.lock, 24h, step, stop.get_token()));
  EXPECT_EQ(steps, 1);
  EXPECT_TRUE(elected.lock.held());
}

}  // namespace
}  // namespace lockd
