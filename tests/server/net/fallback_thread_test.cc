#include "server/net/fallback_thread.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <future>
#include <thread>

#include "gtest/gtest.h"

namespace lockd::net {
namespace {

using boost::asio::post;

TEST(FallbackThread, RunsTheLoopWhileItsThreadIsAwayAndGivesItBack) {
  boost::asio::io_context io;
  int steps_in = 0;
  FallbackThread fallback(&io, std::chrono::milliseconds(1), [&] { ++steps_in; });
  const std::thread::id own = std::this_thread::get_id();
  for (int round = 1; round <= 20; ++round) {
    std::thread::id meanwhile;
    std::thread::id afterwards;
    std::promise<void> has_run;
    post(io, [&] {
      post(io, [&] {
        meanwhile = std::this_thread::get_id();
        has_run.set_value();
      });
      fallback.Cover([&] { has_run.get_future().wait(); });
      post(io, [&] { afterwards = std::this_thread::get_id(); });
    });
    io.restart();
    io.run();
    EXPECT_NE(meanwhile, own);
    EXPECT_EQ(afterwards, own);
    EXPECT_EQ(steps_in, round);
  }
}

TEST(FallbackThread, StaysOutOfWhatEndsInTime) {
  boost::asio::io_context io;
  FallbackThread fallback(&io, std::chrono::hours(1), [] { ADD_FAILURE(); });
  int calls = 0;
  for (int i = 0; i < 100; ++i) post(io, [&] { fallback.Cover([&] { ++calls; }); });
  io.run();
  EXPECT_EQ(calls, 100);
}

TEST(FallbackThread, CanStopTheLoop) {
  boost::asio::io_context io;
  const auto work = boost::asio::make_work_guard(io);
  std::promise<void> has_stopped;
  FallbackThread fallback(&io, std::chrono::milliseconds(1), [&] {
    io.stop();
    has_stopped.set_value();
  });
  post(io, [&] { fallback.Cover([&] { has_stopped.get_future().wait(); }); });
  EXPECT_EQ(io.run(), 1U);
}

// Many of the blocking calls end just as the fallback thread takes over.
TEST(FallbackThread, TwoThreadsNeverRunHandlersAtOnce) {
  boost::asio::io_context io;
  const auto timeout = std::chrono::microseconds(50);
  int handlers = 0;  // ThreadSanitizer detects unsynchronized access
  FallbackThread fallback(&io, timeout, [&] { ++handlers; });
  std::function<void(int)> go_on = [&](int left) {
    post(io, [&] { ++handlers; });
    const auto until = std::chrono::steady_clock::now() + timeout * (left % 5);
    fallback.Cover([until] {
      while (std::chrono::steady_clock::now() < until) std::this_thread::yield();
    });
    ++handlers;
    if (left > 1) post(io, [&go_on, left] { go_on(left - 1); });
  };
  post(io, [&] { go_on(500); });
  io.run();
  EXPECT_GE(handlers, 1'000);
}

}  // namespace
}  // namespace lockd::net
