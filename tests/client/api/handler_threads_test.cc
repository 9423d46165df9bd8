// The program's code never runs inside the client, however many threads run the io_context.
#include <gtest/gtest.h>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

class HandlerThreads : public ::testing::Test {
 protected:
  static constexpr int kThreads = 4;
  static constexpr std::chrono::seconds kTimeout{20};

  HandlerThreads() {
    for (int i = 0; i < kThreads; ++i) threads_.emplace_back([this] { context_.run(); });
    session_ = Open();
  }
  ~HandlerThreads() override { Stop(); }

  void Stop() {
    context_.stop();
    threads_.clear();
  }
  Session Open() { return client_.OpenSession({}, boost::asio::use_future).get().value(); }
  DistributedLock Take(const std::string& name, AcquireOptions options = {}) {
    return session_.Acquire(name, options, boost::asio::use_future).get().lock;
  }

  // The program's code calls this. It blocks until the client has made another request.
  void BlockInProgram() {
    auto other = session_.Acquire("other", {}, boost::asio::use_future);
    is_served_.set_value(other.wait_for(kTimeout) == std::future_status::ready);
  }
  void ExpectServedMeanwhile() {
    EXPECT_TRUE(is_served_.get_future().get());
    Stop();
  }

  // Returns whether all threads were working under their locks at the same time.
  boost::asio::awaitable<bool> WorkUnder(std::string name) {
    const AcquireResult result = co_await session_.Acquire(name, {}, boost::asio::use_awaitable);
    co_return result.granted() && MeetOthers();
  }

  LoopbackNode node_;
  boost::asio::io_context context_;
  Client client_{context_, At(node_)};
  Session session_;

 private:
  bool MeetOthers() {
    std::unique_lock lock(mutex_);
    ++arrived_;
    met_.notify_all();
    return met_.wait_for(lock, kTimeout, [this] { return arrived_ == kThreads; });
  }

  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{
      context_.get_executor()};
  std::promise<bool> is_served_;
  std::mutex mutex_;
  std::condition_variable met_;
  int arrived_ = 0;
  std::vector<std::jthread> threads_;
};

// One session holds all names at first, so that all grants arrive in one read.
TEST_F(HandlerThreads, CoroutinesWorkAtTheSameTime) {
  const Session first = Open();
  const std::vector<std::string> names = {"a", "b", "c", "d"};
  AcquireResult all = first.Acquire(names, {}, boost::asio::use_future).get();
  std::vector<std::future<bool>> workers;
  workers.reserve(names.size());
  for (const std::string& name : names) {
    workers.push_back(boost::asio::co_spawn(context_, WorkUnder(name), boost::asio::use_future));
    while (client_.GetLock(name, {}, boost::asio::use_future).get().value().waiters == 0) {
    }
  }
  all.lock.Reset();
  for (std::future<bool>& worker : workers) EXPECT_TRUE(worker.get());
}

TEST_F(HandlerThreads, AHandlerMayBlock) {
  session_.Acquire("a", {}, [this](const AcquireResult&) { BlockInProgram(); });
  ExpectServedMeanwhile();
}

TEST_F(HandlerThreads, AHandlerOnItsOwnStrandMayBlock) {
  client_.GetLock("a", {},
                  boost::asio::bind_executor(boost::asio::make_strand(context_),
                                             [this](const auto&) { BlockInProgram(); }));
  ExpectServedMeanwhile();
}

TEST_F(HandlerThreads, AStopCallbackMayBlock) {
  const DistributedLock lock = Take("a", {.wants_notice = true});
  const std::stop_callback on_wanted(lock.wanted(), [this] { BlockInProgram(); });
  Open().Acquire("a", {}, [](const AcquireResult&) {});
  ExpectServedMeanwhile();
}

TEST_F(HandlerThreads, ADeadlockCallbackMayBlock) {
  const DistributedLock lock = Take("a");
  LockRequest request = LockRequest::For("a");
  request.waited_for_by = {lock.id()};
  request.on_deadlock = [this](const std::string&) { BlockInProgram(); };
  session_.Acquire(std::move(request), [](const AcquireResult&) {});
  ExpectServedMeanwhile();
}

TEST_F(HandlerThreads, ASnapshotSinkMayBlock) {
  const auto taken = client_.TakeSnapshot(node_.address(), {}, boost::asio::use_future).get();
  const auto sink = [this](absl::string_view) {
    BlockInProgram();
    return absl::CancelledError("one chunk is enough");
  };
  client_.ReadSnapshot(node_.address(), taken.value(), sink, {}, [](const absl::Status&) {});
  ExpectServedMeanwhile();
}

}  // namespace
}  // namespace lockd
