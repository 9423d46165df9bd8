// The threads of a BlockingClient: what runs where.
#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/system_executor.hpp>
#include <csignal>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>
#include "client/net/hand_over.h"
#include "tests/client/loopback_node.h"

namespace lockd::client {
namespace {

using namespace std::chrono_literals;

bool IsSignalBlocked() {
  sigset_t mask;
  pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  return sigismember(&mask, SIGUSR2) == 1;
}

TEST(ClientThreads, NoHandlerOfTheProgramRunsInsideABlockingCall) {
  const LoopbackNode node;
  std::atomic<int> handlers{0};
  BlockingClient client(At(node));
  const BlockingSession session = client.OpenSession({.ttl = 1min}).value();
  const auto inline_handler = [&handlers, caller = std::this_thread::get_id()] {
    return boost::asio::bind_executor(boost::asio::system_executor(),
                                      [&handlers, caller](const auto&) {
                                        EXPECT_NE(std::this_thread::get_id(), caller);
                                        ++handlers;
                                      });
  };
  for (int round = 1; round <= 200; ++round) {
    AcquireResult held = session.Acquire("a");
    AcquireResult other = session.Acquire("b");
    ASSERT_TRUE(held && other);
    session.async().Acquire("a", AcquireOptions{}, inline_handler());
    other.lock.Release(inline_handler());
    EXPECT_EQ(held.lock.Release(), ReleaseStatus::kReleased);
    while (handlers < 2 * round) std::this_thread::yield();
  }
}

TEST(ClientThreads, TheIoThreadBlocksSignalsButACallbackDoesNot) {
  const LoopbackNode node;
  BlockingClient client(At(node));
  std::promise<bool> in_loop;
  std::promise<bool> in_callback;
  client.async().GetLock(
      "a", {}, boost::asio::bind_executor(boost::asio::system_executor(), [&](const auto&) {
        in_loop.set_value(IsSignalBlocked());
      }));
  client.async().GetLock("a", {}, [&](const auto&) { in_callback.set_value(IsSignalBlocked()); });
  EXPECT_TRUE(in_loop.get_future().get());
  EXPECT_FALSE(in_callback.get_future().get());
}

TEST(ClientThreads, CallersExcludeEachOtherWhileConnectionsBreak) {
  for (const size_t count : {1U, 3U, 12U}) {
    LoopbackNode node;
    BlockingClient client(At(node));
    const BlockingSession session =
        client.OpenSession({.ttl = 1min, .operation_timeout = 1min}).value();
    std::atomic<int> inside{0};
    std::atomic<int> sections{0};
    std::vector<std::jthread> threads(count);
    for (std::jthread& thread : threads) {
      thread = std::jthread([&](const std::stop_token& stop) {
        Lockable mutex(session, "a");
        while (!stop.stop_requested()) {
          const std::scoped_lock guard(mutex);
          EXPECT_EQ(++inside, 1);
          ++sections;
          --inside;
        }
      });
    }
    for (int breaks = 0; breaks < 5; ++breaks) {
      node.DropConnections();
      for (const int goal = sections + 30; sections < goal;) std::this_thread::yield();
    }
  }
}

TEST(ClientThreads, ACancelledThreadCanReleaseInADestructor) {
  const LoopbackNode node;
  BlockingClient client(At(node));
  Lockable mutex(client, "a");
  std::thread([&] {
    {
      const std::scoped_lock guard(mutex);
      const AcquireResult result = client.Acquire("b");
      pthread_cancel(pthread_self());
    }
    int before = 0;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
  }).join();
  EXPECT_TRUE(client.Acquire(LockRequest::For({"a", "b"}, {.wait = kTry})).granted());
}

// This happens if a signal handler calls exit().
TEST(ClientThreads, DestructorsReturnWhileTheirThreadPassesWorkToTheLoop) {
  const LoopbackNode node;
  auto client = std::make_unique<BlockingClient>(At(node));
  AcquireResult result = client->Acquire("a");
  Lockable mutex(*client, "b");
  mutex.lock();
  {
    const HandOver interrupted;
    EXPECT_EQ(result.lock.Release(), ReleaseStatus::kSessionLost);
    mutex.unlock();
    EXPECT_EQ(client->Acquire("c").status, AcquireStatus::kSessionLost);
  }
  EXPECT_EQ(client->GetLock("b")->holders.size(), 1u);
}

TEST(ClientThreads, AnotherThreadMayDestroyTheClientDuringAnAcquire) {
  const LoopbackNode node;
  BlockingClient rival(At(node));
  const AcquireResult held = rival.Acquire("a");
  auto client = std::make_unique<BlockingClient>(At(node));
  auto waiter =
      std::async(std::launch::async, [raw = client.get()] { return raw->Acquire("a").status; });
  while (rival.GetLock("a")->waiters == 0) std::this_thread::yield();
  client.reset();
  EXPECT_EQ(waiter.get(), AcquireStatus::kSessionLost);
}

}  // namespace
}  // namespace lockd::client
