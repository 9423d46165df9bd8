// Tests of stop callbacks and completion handlers: when and where they run, and what they may do.
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/system_executor.hpp>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/cached_lock.h>
#include <lockd/client.h>
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class Callbacks : public BlockingFixture {
 protected:
  BlockingSession session_ = *client_->OpenSession();
};

TEST_F(Callbacks, AWantedCallbackCanReleaseItsLock) {
  DistributedLock lock = session_.Acquire("a", {.wants_notice = true}).lock;
  const AcquireResult other = session_.Acquire("b");
  std::optional<ReleaseStatus> status;
  const std::stop_callback on_wanted(lock.wanted(),
                                     [&] { status = session_.Release(std::move(lock)); });
  EXPECT_EQ(rival_.Acquire("a", 1s).status, AcquireStatus::kGranted);
  cluster_.Advance(1min);
  EXPECT_EQ(status, ReleaseStatus::kReleased);
  EXPECT_TRUE(other.lock.held());
}

TEST_F(Callbacks, ALostCallbackCanOpenASessionAndWaitForTheLock) {
  const AcquireResult first = session_.Acquire("a");
  DistributedLock again;
  const std::stop_callback on_lost(first.lock.lost(),
                                   [&] { again = client_->OpenSession()->Acquire("a").lock; });
  cluster_.TakeLock("a");
  cluster_.Advance(1min);
  cluster_.GiveBack("a");
  EXPECT_TRUE(again.held());
}

TEST_F(Callbacks, ABlockedCallbackDelaysNoKeepAliveLossOrBlockingCall) {
  const AcquireResult kept = session_.Acquire("kept");
  const AcquireResult first = session_.Acquire("first", {.max_hold = 1s});
  const AcquireResult second = session_.Acquire("second", {.max_hold = 2s});
  const std::stop_token second_is_lost = second.lock.lost();
  CachedLock cached(session_, "cached");
  cached.lock();
  cached.unlock();
  std::atomic<bool> may_return{false};
  const std::stop_callback block(first.lock.lost(), [&] { may_return.wait(false); });

  cluster_.Advance(1min);
  EXPECT_TRUE(kept.lock.held());
  EXPECT_TRUE(second_is_lost.stop_requested());
  EXPECT_EQ(session_.Acquire("new").status, AcquireStatus::kGranted);
  auto taken = std::async(std::launch::async, [&] { return rival_.Acquire("cached").status; });
  EXPECT_EQ(Get(taken), AcquireStatus::kGranted);
  may_return = true;
  may_return.notify_all();
}

TEST_F(Callbacks, AThrowingHandlerStopsNothing) {
  const AcquireResult kept = session_.Acquire("kept");
  bool has_run = false;
  session_.async().Acquire("a", {}, [](AcquireResult) { throw std::runtime_error("expected"); });
  session_.async().Acquire("a", {},
                           [&](const AcquireResult& result) { has_run = result.granted(); });
  cluster_.Advance(1min);
  EXPECT_TRUE(has_run);
  EXPECT_TRUE(kept.lock.held());
}

TEST_F(Callbacks, ADeadlockCallbackRunsInTheWaitingThreadAndMayThrow) {
  AcquireResult held = session_.Acquire("a");
  LockRequest request = LockRequest::For("a");
  request.waited_for_by = {held.lock.id()};
  request.on_deadlock = [](const std::string& cycle) { throw std::runtime_error(cycle); };
  EXPECT_THROW((void)session_.Acquire(request), std::runtime_error);
  cluster_.Advance({});
  EXPECT_EQ(CountWaiters("a"), 0u);

  request.on_deadlock = [&](const std::string&) { held.lock.Release(); };
  EXPECT_EQ(session_.Acquire(request).status, AcquireStatus::kGranted);

  held = session_.Acquire("a");
  request.waited_for_by = {held.lock.id()};
  bool is_granted = false;
  session_.async().Acquire(request, [&](const AcquireResult& result) { is_granted = !!result; });
  cluster_.Advance({});
  EXPECT_TRUE(is_granted);
}

TEST_F(Callbacks, AHandlerMayDestroyTheClient) {
  const AcquireResult held = session_.Acquire("a");
  std::atomic<bool> is_destroyed{false};
  session_.async().Acquire("b", {}, [&, owner = std::move(client_)](AcquireResult) mutable {
    owner.reset();
    is_destroyed = true;
  });
  Await([&] { return is_destroyed.load(); });
  EXPECT_FALSE(held.lock.held());
  EXPECT_FALSE(IsUnused("a")) << "the test's thread may still work under it";
  cluster_.Advance(std::chrono::seconds(11));
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(Callbacks, DestroyingTheClientEndsHandlersThatRetry) {
  constexpr int kRetriesMax = 100;  // ends a failing test
  Client& client = client_->async();
  const BlockingWatch watch = client_->Watch({.name = "b"});
  ASSERT_TRUE(watch.Next().ok());
  const BlockingWatch inline_watch = client_->Watch({.name = "b"});
  ASSERT_TRUE(inline_watch.Next().ok());
  DistributedLock empty = session_.Acquire("a").lock;
  empty.Release();

  using Handler = std::function<void()>;
  const auto ignoring_result = [](const Handler& next) { return [next](const auto&) { next(); }; };
  const std::vector<std::function<void(const Handler&)>> calls = {
      [&](const Handler& next) { client.OpenSession({}, ignoring_result(next)); },
      [&](const Handler& next) { watch.async().Next(ignoring_result(next)); },
      [&](const Handler& next) { session_.async().Acquire("a", {}, ignoring_result(next)); },
      [&](const Handler& next) { empty.Release(ignoring_result(next)); },
  };
  std::vector<int> counts(calls.size());
  const std::function<void(size_t)> retry = [&](size_t i) {
    if (++counts[i] < kRetriesMax) calls[i]([&, i] { retry(i); });
  };
  // This call is still pending when the I/O thread ends.
  watch.async().Next([&](const auto&) {
    for (size_t i = 0; i < calls.size(); ++i) retry(i);
  });
  int inline_count = 0;
  const Handler retry_inline = [&] {
    if (++inline_count == kRetriesMax) return;
    inline_watch.async().Next(
        boost::asio::bind_executor(boost::asio::system_executor(), ignoring_result(retry_inline)));
  };
  retry_inline();
  cluster_.Advance({});

  client_.reset();
  EXPECT_EQ(counts, std::vector(calls.size(), 1));
  EXPECT_EQ(inline_count, 2);
}

// The calls run in a second thread, because on the test's thread FakeCluster waits for handlers.
TEST_F(Callbacks, CloseWaitsForTheHandlersOfPendingCalls) {
  const AcquireResult held = rival_.Acquire("a");
  std::atomic<bool> has_finished{false};
  auto closer = std::async(std::launch::async, [&] {
    std::promise<void> has_returned;
    auto handler = [&, returned = has_returned.get_future()](const AcquireResult&) {
      has_finished = returned.wait_for(50ms) == std::future_status::timeout;
    };
    session_.async().Acquire("a", {}, std::move(handler));
    session_.Close().IgnoreError();
    has_returned.set_value();
    return has_finished.load();
  });
  EXPECT_TRUE(Get(closer));
  cluster_.Advance({});
}

// Waiting for a handler is limited in real time, so this test checks that either the handler has
// finished or the limit has passed.
TEST_F(Callbacks, ABlockingCallWaitsForEarlierHandlersButNotForEver) {
  for (const std::chrono::milliseconds handler_time : {50ms, 60'000ms}) {
    std::promise<void> has_returned;
    std::promise<void> has_finished;
    const std::future<void> finished = has_finished.get_future();
    auto caller = std::async(std::launch::async, [&] {
      const auto start = std::chrono::steady_clock::now();
      session_.async().Acquire("a", {},
                               [handler_time, returned = has_returned.get_future(),
                                done = std::move(has_finished)](const AcquireResult&) mutable {
                                 returned.wait_for(handler_time);
                                 done.set_value();
                               });
      EXPECT_EQ(session_.Acquire("b").status, AcquireStatus::kGranted);
      const bool is_finished = finished.wait_for(0s) == std::future_status::ready;
      EXPECT_TRUE(is_finished || std::chrono::steady_clock::now() - start >= 500ms);
      EXPECT_FALSE(is_finished && handler_time > 1s);
      has_returned.set_value();
    });
    Get(caller);
    cluster_.Advance({});
  }
}

TEST_F(Callbacks, TheTokensAreStoppedWhenTheSessionIsClosedOrTheClientDestroyed) {
  for (const bool destroys_client : {false, true}) {
    const BlockingSession session = *client_->OpenSession();
    const AcquireResult held = session.Acquire("a");
    const std::stop_token tokens[] = {session.lost(), session.jeopardy(), held.lock.lost()};
    if (destroys_client) {
      client_.reset();
    } else {
      EXPECT_TRUE(session.Close().ok());
    }
    for (const std::stop_token& token : tokens) EXPECT_TRUE(token.stop_requested());
  }
}

TEST_F(Callbacks, EachJeopardyStopsANewToken) {
  const BlockingSession session = *client_->OpenSession({.ttl = 60s});
  const AcquireResult held = session.Acquire("a");
  for (int round = 0; round < 2; ++round) {
    const std::stop_token jeopardy = round == 0 ? session.jeopardy() : held.lock.jeopardy();
    cluster_.Advance(2min);
    cluster_.SetUnreachable(true);
    EXPECT_FALSE(jeopardy.stop_requested());
    const SessionValidity validity = session.validity();
    ASSERT_TRUE(cluster_.AdvanceUntil([&] { return jeopardy.stop_requested(); }));
    EXPECT_EQ(BootClock::now(),
              validity.last_answer + (validity.safe_until - validity.last_answer) / 2);
    EXPECT_EQ(session.state(), SessionState::kJeopardy);
    cluster_.SetUnreachable(false);
    cluster_.Advance(10s);
    EXPECT_TRUE(held.lock.held());
  }
}

TEST_F(Callbacks, AllHandlersOfALockRunOnTheCallbackThread) {
  AcquireResult held = session_.Acquire("a");
  AcquireResult busy = session_.Acquire("a", kTry);
  std::vector<std::thread::id> threads;
  const auto note = [&](const auto&) { threads.push_back(std::this_thread::get_id()); };
  held.lock.Release(note);
  held.lock.Release(note);
  held.lock.SetValue("v", note);
  held.lock.Convert(LockMode::kShared, {}, note);
  busy.lock.Release(note);
  cluster_.Advance({});
  EXPECT_EQ(threads, std::vector(5, threads.at(0)));
}

TEST(CallbacksDeathTest, ABlockingCallOnTheIoThreadNamesTheMistake) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto block_inline = [] {
    lockd::testing::FakeCluster cluster;
    BlockingClient client(cluster.client_options());
    const auto handler = [&](const absl::StatusOr<LockRecord>&) { (void)client.GetLock("a"); };
    client.async().GetLock("a", {},
                           boost::asio::bind_executor(boost::asio::system_executor(), handler));
    cluster.Advance(1s);
  };
  EXPECT_DEATH(block_inline(), "I/O thread would deadlock");
}

// ---- The asynchronous client

class AsyncCallbacks : public ::testing::Test {
 protected:
  AsyncCallbacks() {
    cluster_.Drive(*context_);
    client_->OpenSession({}, [this](const absl::StatusOr<Session>& opened) { session_ = *opened; });
    cluster_.Advance({});
  }

  lockd::testing::FakeCluster cluster_;
  std::optional<boost::asio::io_context> context_{std::in_place};
  std::optional<Client> client_{std::in_place, *context_, cluster_.client_options()};
  Session session_;
};

TEST_F(AsyncCallbacks, TheHandlerOfASecondReleaseRunsOnTheIoContext) {
  DistributedLock lock;
  session_.Acquire("a", {}, [&](AcquireResult result) { lock = std::move(result.lock); });
  cluster_.Advance({});
  int count = 0;
  const auto handler = [&](ReleaseStatus) {
    count += context_->get_executor().running_in_this_thread() ? 1 : 0;
  };
  lock.Release(handler);
  lock.Release(handler);
  EXPECT_EQ(count, 0);
  cluster_.Advance({});
  EXPECT_EQ(count, 2);
}

TEST_F(AsyncCallbacks, DestroyingTheIoContextDestroysHandlersThatOwnTheirSession) {
  cluster_.TakeLock("a");
  auto owned = std::make_shared<int>();
  const std::weak_ptr<int> alive = owned;
  const std::stop_token lost = session_.lost();
  session_.Acquire("a", {}, [session = session_, owned](AcquireResult) {});
  session_.Acquire("b", {}, [&](AcquireResult result) {
    cluster_.DelayAnswers(1s);
    const auto lock = std::make_shared<DistributedLock>(std::move(result.lock));
    lock->SetValue("v", [lock, owned](SetValueStatus) {});
    lock->Convert(LockMode::kShared, {}, [lock, owned](const ConvertResult&) {});
    lock->Release([session = session_, owned](ReleaseStatus) {});
  });
  cluster_.Advance({});
  owned.reset();
  session_ = {};
  client_.reset();
  EXPECT_FALSE(alive.expired());
  context_.reset();
  EXPECT_TRUE(alive.expired());
  EXPECT_TRUE(lost.stop_requested());
}

TEST_F(AsyncCallbacks, AnExceptionFromAHandlerLeavesTheSessionAlive) {
  DistributedLock lock;
  session_.Acquire("a", {}, [&](AcquireResult result) {
    lock = std::move(result.lock);
    throw std::runtime_error("expected");
  });
  context_->restart();
  EXPECT_THROW(context_->poll(), std::runtime_error);
  cluster_.Advance(1min);
  EXPECT_TRUE(lock.held());
}

TEST_F(AsyncCallbacks, HandlersOfOneReadRunInOrderEvenIfOneThrows) {
  std::string order;
  for (const char* const name : {"a", "b", "c"}) {
    session_.Acquire(name, {}, [&order, name](const AcquireResult&) {
      order += name;
      if (order == "a") throw std::runtime_error("expected");
    });
  }
  context_->restart();
  EXPECT_THROW(context_->poll(), std::runtime_error);
  cluster_.Advance({});
  EXPECT_EQ(order, "abc");
}

TEST_F(AsyncCallbacks, HandlersMayBeMoveOnly) {
  int count = 0;
  const auto move_only = [&count] {
    return [&count, one = std::make_unique<int>(1)](const auto&) { count += *one; };
  };
  const Watch watch = client_->Watch({.name = "a"});
  watch.Next(move_only());
  client_->OpenSession({}, move_only());
  client_->ResumeSession("no ticket", move_only());
  client_->GetLock("a", {}, move_only());
  client_->ListSessions({}, move_only());
  client_->Unlock("a", {}, move_only());
  session_.Acquire("a", 1s, move_only());
  session_.Acquire({"a", "b"}, {}, move_only());
  DistributedLock lock;
  session_.Acquire("c", {}, [&](AcquireResult result) { lock = std::move(result.lock); });
  cluster_.Advance(1s);
  lock.SetValue("v", move_only());
  lock.Convert(LockMode::kShared, {}, move_only());
  lock.Release(move_only());
  session_.Close(move_only());
  cluster_.Advance(1s);
  EXPECT_EQ(count, 12);
}

}  // namespace
}  // namespace lockd
