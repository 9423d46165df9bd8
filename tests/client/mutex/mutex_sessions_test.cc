// Tests of the mutex types with one thread each: sessions, stop tokens, errors and deadlines.
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/use_future.hpp>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <type_traits>

#include <lockd/cached_lock.h>
#include <lockd/client.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Returns the code of the std::system_error that `call` throws, or no error.
std::error_code ErrorOf(const std::function<void()>& call) {
  try {
    call();
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

// Runs at half the speed of the simulated time.
struct SlowClock {
  using duration = BootClock::duration;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<SlowClock>;
  [[maybe_unused]] static constexpr bool is_steady = true;
  static time_point now() { return time_point(BootClock::now().time_since_epoch() / 2); }
};

template <typename Mutex>
class MutexSessions : public BlockingFixture {
 protected:
  template <typename Source, typename... Options>
  static Mutex Make(Source& source, std::string_view name = "a", Options... options) {
    if constexpr (std::is_same_v<Mutex, MultiLock>) {
      return MultiLock(source, {name, "b"}, options...);
    } else {
      return Mutex(source, name, options...);
    }
  }
  SessionId WaitingSession() {
    Await([&] { return CountWaiters("a") == 1; });
    return observer_.GetLock("a", {.queue_max = 1})->queue.at(0).session_id;
  }
};
using OneOfEachMutex = ::testing::Types<Lockable, MultiLock, CachedLock>;
TYPED_TEST_SUITE(MutexSessions, OneOfEachMutex);

TYPED_TEST(MutexSessions, ALostHoldStaysLostAndTheNextLockOpensANewSession) {
  auto mutex = this->Make(*this->client_);
  std::unique_lock guard(mutex);
  const FencingToken lost_token = mutex.token();
  this->cluster_.TakeLock("a");
  this->cluster_.GiveBack("a");
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_EQ(ErrorOf([&] { mutex.lock(); }), std::errc::resource_deadlock_would_occur);
  EXPECT_FALSE(mutex.held());
  EXPECT_EQ(mutex.token(), lost_token);

  guard.unlock();
  EXPECT_TRUE(guard.try_lock());
  EXPECT_TRUE(mutex.held());
  EXPECT_GT(mutex.token(), lost_token);
}

TYPED_TEST(MutexSessions, AWaiterOutlastsItsSessionAndAnOutage) {
  AcquireResult held = this->rival_.Acquire("a");
  auto mutex = this->Make(*this->client_);
  auto waiter = std::async(std::launch::async, [&] {
    const std::unique_lock guard(mutex);
    return mutex.held();
  });
  const SessionId first = this->WaitingSession();
  this->cluster_.EndSession(first);
  EXPECT_NE(this->WaitingSession(), first);
  this->cluster_.SetUnreachable(true);
  this->cluster_.Advance(1min);
  this->cluster_.SetUnreachable(false);
  held.lock.Reset();
  EXPECT_TRUE(this->Get(waiter, 10ms));
}

TYPED_TEST(MutexSessions, TheFirstLockWaitsAtALimitOfSessionsForTheOperationTimeout) {
  auto limited =
      this->observer_.async().ChangeSettings({{"sessions_max", 1}}, {}, boost::asio::use_future);
  ASSERT_TRUE(this->Get(limited, 1ms).ok());
  auto mutex = this->Make(*this->client_, "a", SessionOptions{.operation_timeout = 3s});
  const BootClock::time_point start = BootClock::now();
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_LT(BootClock::now() - start, 3s);

  const BootClock::time_point waits_since = BootClock::now();
  EXPECT_EQ(ErrorOf([&] { mutex.lock(); }), std::errc::host_unreachable);
  EXPECT_GE(BootClock::now() - waits_since, 3s);
  EXPECT_LT(BootClock::now() - waits_since, 6s);
}

TYPED_TEST(MutexSessions, AWaiterKeepsItsOwnLimitWithoutACluster) {
  auto mutex = this->Make(*this->client_);
  this->cluster_.TakeLock("a");
  EXPECT_FALSE(mutex.try_lock());
  this->cluster_.SetUnreachable(true);
  for (const std::chrono::milliseconds limit : {60'000ms, 100ms}) {
    const BootClock::time_point start = BootClock::now();
    EXPECT_FALSE(mutex.try_lock_for(limit));
    EXPECT_GE(BootClock::now() - start, limit);
    EXPECT_LE(BootClock::now() - start, limit + 600ms);
  }
  this->cluster_.SetUnreachable(false);
}

TYPED_TEST(MutexSessions, AStopEndsTheWaitForTheClusterOrForAnotherThread) {
  auto mutex = this->Make(*this->client_);
  const auto expect_stop_ends_wait = [&](const std::function<bool()>& is_waiting) {
    std::stop_source stop;
    auto waiter =
        std::async(std::launch::async, [&] { return mutex.lock_or_stop(stop.get_token()); });
    this->Await(is_waiting);
    stop.request_stop();
    EXPECT_FALSE(this->Get(waiter));
    EXPECT_FALSE(mutex.try_lock_for(1h, stop.get_token()));
  };
  const auto after_a_while = [checks = 0]() mutable { return ++checks > 10; };

  this->cluster_.SetUnreachable(true);
  expect_stop_ends_wait(after_a_while);
  this->cluster_.SetUnreachable(false);
  this->cluster_.Advance(10s);

  AcquireResult held = this->rival_.Acquire("a");
  expect_stop_ends_wait([&] { return this->CountWaiters("a") == 1; });
  held.lock.Release();
  EXPECT_TRUE(this->IsUnused("a"));

  std::unique_lock guard(mutex);
  this->cluster_.EndSession(SessionId(mutex.distributed_lock().id().session_id));
  expect_stop_ends_wait(after_a_while);
  guard.unlock();
  EXPECT_TRUE(this->IsUnused("a"));
}

TYPED_TEST(MutexSessions, EachCauseOfAFailureHasItsErrorCode) {
  const auto error_of = [](auto&& mutex) { return ErrorOf([&] { mutex.lock(); }); };
  BlockingClient& client = *this->client_;
  const BlockingSession closed = *client.OpenSession();
  ASSERT_TRUE(closed.Close().ok());
  EXPECT_EQ(error_of(this->Make(closed)), std::errc::connection_aborted);
  EXPECT_EQ(error_of(this->Make(client, "")), std::errc::invalid_argument);
  EXPECT_EQ(error_of(this->Make(client, "a", SessionOptions{.ttl = 1ms})),
            std::errc::invalid_argument);
  BlockingClient misdirected({.endpoints = {"nowhere:1"}});
  EXPECT_EQ(error_of(this->Make(misdirected)), std::errc::host_unreachable);

  auto mutex = this->Make(client);
  mutex.lock();
  EXPECT_EQ(error_of(mutex), std::errc::resource_deadlock_would_occur);
  EXPECT_TRUE(mutex.held());
  this->client_.reset();
  EXPECT_FALSE(mutex.held());
  mutex.unlock();
  EXPECT_EQ(error_of(mutex), std::errc::connection_aborted);
}

TYPED_TEST(MutexSessions, ADeadlineFollowsItsOwnClock) {
  auto mutex = this->Make(*this->client_);
  const AcquireResult held = this->rival_.Acquire("a");
  const SlowClock::time_point deadline = SlowClock::now() + 10s;
  EXPECT_FALSE(mutex.try_lock_until(deadline));
  EXPECT_GE(SlowClock::now(), deadline);
  EXPECT_FALSE(this->Make(*this->client_, "").try_lock_until(deadline + 1h));
  EXPECT_LT(SlowClock::now(), deadline + 1s);
}

using Mutexes = BlockingFixture;

TEST_F(Mutexes, TheShortestProgramWorks) {
  lockd::BlockingClient client({.endpoints = {cluster_.client_options().endpoints[0]}});
  lockd::Lockable invoices(client, "invoices");
  std::unique_lock guard(invoices);
  EXPECT_EQ(observer_.GetLock("invoices")->token, invoices.token());
}

TEST_F(Mutexes, ShareOneSessionUnlessTheyHaveOptions) {
  Lockable a(*client_, "a");
  CachedLock b(*client_, "b");
  SharedLockable c(*client_, "c", {.owner_id = "special"});
  const std::scoped_lock guard(a, b, c);
  EXPECT_EQ(observer_.GetLock("a")->session_id, observer_.GetLock("b")->session_id);
  EXPECT_EQ(observer_.GetLock("c")->owner_id, "special");
}

TEST_F(Mutexes, EachReaderSeesItsOwnHold) {
  SharedLockable mutex(*client_, "a");
  const std::shared_lock first(mutex);
  const FencingToken first_token = mutex.token();
  auto second = std::async(std::launch::async, [&] {
    const std::shared_lock guard(mutex);
    EXPECT_GT(mutex.token(), first_token);
    EXPECT_TRUE(observer_.Unlock("a", {.token = mutex.token()}).ok());
    while (mutex.held()) std::this_thread::yield();
    return mutex.distributed_lock().ToStatus();
  });
  EXPECT_EQ(Get(second).message(), "unlocked by an operator");
  EXPECT_TRUE(mutex.held());
  EXPECT_EQ(mutex.token(), first_token);
}

TEST_F(Mutexes, AReaderMayNestButNotUpgrade) {
  SharedLockable mutex(*client_, "a");
  std::shared_lock outer(mutex);
  auto writer = std::async(std::launch::async, [&] { return rival_.Acquire("a").status; });
  Await([&] { return CountWaiters("a") == 1; });
  { const std::shared_lock inner(mutex); }
  EXPECT_EQ(ErrorOf([&] { mutex.lock(); }), std::errc::resource_deadlock_would_occur);
  EXPECT_TRUE(mutex.held());
  outer.unlock();
  EXPECT_EQ(Get(writer), AcquireStatus::kGranted);
}

// Without a backoff, the delay keeps both threads in step, and neither ever gets both locks.
TEST_F(Mutexes, ScopedLocksInOppositeOrdersMakeProgress) {
  std::atomic<int> sections{0};
  std::atomic<int> failed_tries{0};
  struct Counting : Lockable {
    using Lockable::Lockable;
    bool try_lock() {
      const bool is_locked = Lockable::try_lock();
      if (!is_locked) ++*failures;
      return is_locked;
    }
    std::atomic<int>* failures = nullptr;
  };
  constexpr int kRounds = 10;
  const auto work = [&](BlockingClient* client, const char* first_name, const char* second_name) {
    Counting first(*client, first_name, {.ttl = 1h});
    Counting second(*client, second_name, {.ttl = 1h});
    first.failures = second.failures = &failed_tries;
    for (int i = 0; i < kRounds; ++i) {
      const std::scoped_lock guard(first, second);
      ++sections;
    }
  };
  cluster_.DelayAnswers(1ms);
  auto one = std::async(std::launch::async, work, client_.get(), "a", "b");
  auto other = std::async(std::launch::async, work, &observer_, "b", "a");
  const auto pace = [&] {
    one.wait_for(200us);
    return sections == 2 * kRounds || failed_tries > 500;
  };
  Await(pace, 1ms);
  EXPECT_EQ(sections, 2 * kRounds);
  cluster_.DelayAnswers(0ms);
  Get(one, 1ms);
  Get(other, 1ms);
}

TEST(MutexesDeathTest, DestroyingALockedCachedLockNamesTheMistake) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto destroy_locked = [] {
    lockd::testing::FakeCluster cluster;
    BlockingClient client(cluster.client_options());
    CachedLock(client, "a").lock();
  };
  EXPECT_DEATH(destroy_locked(), "destroyed while it was locked");
}

}  // namespace
}  // namespace lockd
