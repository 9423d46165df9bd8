// Tests of Lockable, SharedLockable, MultiLock and CachedLock when threads share one object.
#include <gtest/gtest.h>

#include <atomic>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/testing/fake_cluster.h>
#include "tests/client/captured_stderr.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// A thread that constructs a Guard and keeps it until Leave() is called.
template <typename Guard>
class GuardThread {
 public:
  template <typename Mutex>
  explicit GuardThread(Mutex& mutex)
      : thread_([this, &mutex] {
          const Guard guard(mutex);
          has_entered_ = true;
          has_entered_.notify_all();
          may_leave_.wait(false);
        }) {}
  ~GuardThread() { Leave(); }

  [[nodiscard]] bool has_entered() const { return has_entered_; }
  void AwaitEntry() const { has_entered_.wait(false); }
  void Leave() {
    may_leave_ = true;
    may_leave_.notify_all();
    if (thread_.joinable()) thread_.join();
  }

 private:
  std::atomic<bool> has_entered_{false};
  std::atomic<bool> may_leave_{false};
  std::thread thread_;
};

using ReaderThread = GuardThread<std::shared_lock<SharedLockable>>;
template <typename Mutex>
using WriterThread = GuardThread<std::unique_lock<Mutex>>;

std::error_code ErrorOfLock(Lockable& mutex) {
  try {
    mutex.lock();
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

class MutexThreads : public ::testing::Test {
 protected:
  template <typename Mutex>
  Mutex Make() {
    if constexpr (std::is_same_v<Mutex, MultiLock>) {
      return MultiLock(session_, {{"a"}, {"b"}});
    } else {
      return Mutex(session_, "a");
    }
  }

  // Returns whether another session can lock the name exclusively now.
  bool IsFree() {
    cluster_.Advance(0ms);
    AcquireResult result = other_session_.Acquire("a", {.wait = kTry});
    if (result.granted()) other_session_.Release(std::move(result.lock));
    return result.granted();
  }

  // Ends the hold as an operator would. The session stays open.
  template <typename Mutex>
  void Revoke(const Mutex& mutex) {
    ASSERT_TRUE(client_.Unlock("a", {.token = mutex.token()}).ok());
    ASSERT_TRUE(cluster_.AdvanceUntil([&] { return !mutex.held(); }));
  }

  void AwaitWaiters(size_t count) {
    while (client_.GetLock("a")->waiters < count) std::this_thread::yield();
  }

  lockd::testing::FakeCluster cluster_;
  BlockingClient client_{cluster_.client_options()};
  const BlockingSession session_ = *client_.OpenSession();
  const BlockingSession other_session_ = *client_.OpenSession();
};

TEST_F(MutexThreads, TheLockIsHeldUntilTheLastReaderLeaves) {
  SharedLockable mutex(session_, "a");
  for (const bool first_leaves_first : {true, false}) {
    ReaderThread first(mutex);
    first.AwaitEntry();
    const FencingToken token = mutex.token();
    ReaderThread second(mutex);
    second.AwaitEntry();

    (first_leaves_first ? first : second).Leave();
    EXPECT_TRUE(mutex.held());
    EXPECT_EQ(mutex.token(), token);
    EXPECT_FALSE(IsFree());

    (first_leaves_first ? second : first).Leave();
    EXPECT_FALSE(mutex.held());
    EXPECT_TRUE(IsFree());
  }
}

TEST_F(MutexThreads, ANewReaderDoesNotOvertakeAWaitingWriter) {
  SharedLockable mutex(session_, "a");
  SharedLockable of_other_session(other_session_, "a");
  for (SharedLockable* writers_mutex : {&mutex, &of_other_session}) {
    ReaderThread first(mutex);
    first.AwaitEntry();
    WriterThread<SharedLockable> writer(*writers_mutex);
    AwaitWaiters(1);
    EXPECT_FALSE(mutex.try_lock_shared());
    ReaderThread second(mutex);
    AwaitWaiters(2);

    first.Leave();
    writer.AwaitEntry();
    EXPECT_FALSE(second.has_entered());
    writer.Leave();
    second.AwaitEntry();
    EXPECT_TRUE(mutex.held());
  }
}

TEST_F(MutexThreads, NoReaderJoinsALostHold) {
  SharedLockable mutex(session_, "a");
  ReaderThread reader(mutex);
  reader.AwaitEntry();
  Revoke(mutex);
  EXPECT_FALSE(mutex.try_lock_shared());
  EXPECT_FALSE(mutex.try_lock_shared_for(1s));
  EXPECT_FALSE(mutex.held());

  reader.Leave();
  const std::shared_lock guard(mutex);
  EXPECT_TRUE(mutex.held());
}

TEST_F(MutexThreads, AMultiLockOfSharedClaimsAdmitsOneThread) {
  MultiLock mutex(session_, {{"a", LockMode::kShared}, {"b", LockMode::kShared}});
  WriterThread<MultiLock> owner(mutex);
  owner.AwaitEntry();
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_TRUE(mutex.held());
  owner.Leave();
  EXPECT_TRUE(IsFree());
}

TEST_F(MutexThreads, ALostHoldNeedsItsUnlock) {
  SharedLockable mutex(session_, "a");
  mutex.lock();
  const FencingToken lost_token = mutex.token();
  Revoke(mutex);
  EXPECT_EQ(ErrorOfLock(mutex), std::errc::resource_deadlock_would_occur);
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_FALSE(mutex.try_lock_shared());
  EXPECT_EQ(mutex.token(), lost_token);

  mutex.unlock();
  const std::unique_lock guard(mutex);
  EXPECT_TRUE(mutex.held());
  EXPECT_GT(mutex.token(), lost_token);
}

TEST_F(MutexThreads, ATaskUnlocksALostHoldOnAnotherThread) {
  Lockable mutex(session_, "a");
  mutex.lock();
  Revoke(mutex);
  std::jthread([&] {
    EXPECT_FALSE(mutex.held());
    EXPECT_FALSE(mutex.try_lock());
  }).join();
  std::jthread([&] {
    mutex.unlock();
    mutex.lock();
  }).join();
  EXPECT_TRUE(mutex.held());
  mutex.unlock();
  EXPECT_TRUE(IsFree());
}

TEST_F(MutexThreads, AnEarlierUnlockOnAnotherThreadDoesNotAdmitASecondGuard) {
  Lockable mutex(session_, "a");
  mutex.lock();
  std::jthread([&] { mutex.unlock(); }).join();

  WriterThread<Lockable> owner(mutex);
  owner.AwaitEntry();
  Revoke(mutex);
  EXPECT_FALSE(mutex.try_lock_for(1s));
}

TEST_F(MutexThreads, ASecondThreadWarnsAndWaitsForTheOwnerOfALostHold) {
  const CapturedStderr log;
  Lockable mutex(session_, "a");
  std::unique_lock guard(mutex);
  Revoke(mutex);
  const WriterThread<Lockable> second(mutex);
  while (log.Count("still waiting for \"a\"") == 0) cluster_.Advance(500ms);
  EXPECT_FALSE(second.has_entered());
  guard.unlock();
  second.AwaitEntry();
  EXPECT_TRUE(mutex.held());
}

TEST_F(MutexThreads, AThreadThatWaitedBeforeTheLossWaitsForTheOwnerWithoutLimit) {
  Lockable mutex(session_, "a");
  std::unique_lock guard(mutex);
  const WriterThread<Lockable> second(mutex);
  AwaitWaiters(1);
  Revoke(mutex);
  cluster_.Advance(1min);
  EXPECT_FALSE(second.has_entered());
  guard.unlock();
  second.AwaitEntry();
  EXPECT_TRUE(mutex.held());
}

TEST_F(MutexThreads, AReaderCannotNestInALostHold) {
  SharedLockable mutex(session_, "a");
  const std::shared_lock guard(mutex);
  const ReaderThread reader(mutex);
  reader.AwaitEntry();
  Revoke(mutex);
  EXPECT_THROW(mutex.lock_shared(), std::system_error);
  EXPECT_FALSE(mutex.held());
}

TEST_F(MutexThreads, AnotherThreadMayUnlock) {
  Lockable mutex(session_, "a");
  mutex.lock();
  std::jthread([&] { mutex.unlock(); }).join();
  EXPECT_TRUE(IsFree());
  mutex.unlock();  // Without a matching lock(), this does nothing.
  const std::unique_lock guard(mutex);
  EXPECT_TRUE(mutex.held());
}

template <typename Mutex>
class EveryMutex : public MutexThreads {};
using MutexTypes = ::testing::Types<Lockable, SharedLockable, MultiLock, CachedLock>;
TYPED_TEST_SUITE(EveryMutex, MutexTypes);

TYPED_TEST(EveryMutex, ATimedLockWaitsForTheThreadThatLostItsHold) {
  auto mutex = this->template Make<TypeParam>();
  WriterThread<TypeParam> owner(mutex);
  owner.AwaitEntry();
  this->Revoke(mutex);

  const BootClock::time_point start = BootClock::now();
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_FALSE(mutex.try_lock_for(1min));
  EXPECT_FALSE(mutex.try_lock_until(start + 2min));
  EXPECT_EQ(BootClock::now() - start, 2min);
  EXPECT_FALSE(mutex.held());
}

TYPED_TEST(EveryMutex, ExtremeTimeoutsSaturate) {
  using Hours = std::chrono::time_point<BootClock, std::chrono::hours>;
  auto mutex = this->template Make<TypeParam>();
  const auto waits = [&](const auto& try_lock) {
    const AcquireResult other = this->other_session_.Acquire("a", {.max_hold = 1min});
    EXPECT_TRUE(other.granted());
    const std::unique_lock guard = try_lock();
    return guard.owns_lock();
  };
  EXPECT_TRUE(waits([&] { return std::unique_lock(mutex, std::chrono::seconds::max()); }));
  EXPECT_TRUE(waits([&] { return std::unique_lock(mutex, Hours::max()); }));
  EXPECT_FALSE(waits([&] { return std::unique_lock(mutex, std::chrono::hours::min()); }));
  EXPECT_FALSE(waits([&] { return std::unique_lock(mutex, BootClock::time_point::min()); }));
}

TYPED_TEST(EveryMutex, AThreadThatLostItsHoldDoesNotReleaseTheNextOne) {
  auto mutex = this->template Make<TypeParam>();
  WriterThread<TypeParam> first(mutex);
  first.AwaitEntry();
  const FencingToken lost_token = mutex.token();
  WriterThread<TypeParam> second(mutex);
  if (!std::is_same_v<TypeParam, CachedLock>) this->AwaitWaiters(1);
  ASSERT_TRUE(this->client_.Unlock("a", {.token = lost_token}).ok());
  this->cluster_.Advance(1s);
  EXPECT_FALSE(second.has_entered());

  first.Leave();
  second.AwaitEntry();
  EXPECT_TRUE(mutex.held());
  EXPECT_GT(mutex.token(), lost_token);
  EXPECT_EQ(mutex.distributed_lock().previous(), HoldEnd::kRevoked);
  EXPECT_FALSE(this->IsFree());
}

// ThreadSanitizer checks the calls of the thread that only observes.
TYPED_TEST(EveryMutex, ThreadsExcludeEachOtherWhileAnotherReadsTheAccessors) {
  auto mutex = this->template Make<TypeParam>();
  constexpr int kRounds = 50;
  int count = 0;
  const auto work = [&] {
    for (int i = 0; i < kRounds; ++i) {
      const std::unique_lock guard(mutex);
      EXPECT_TRUE(mutex.held());
      ++count;
    }
  };
  const std::jthread observer([&](const std::stop_token& stop) {
    FencingToken newest;
    while (!stop.stop_requested()) {
      const FencingToken token = mutex.held() ? mutex.token() : FencingToken();
      if (!token.is_zero()) {
        EXPECT_GE(token, std::exchange(newest, token));
      }
      std::this_thread::yield();
    }
  });
  {
    const std::jthread one(work);
    const std::jthread other(work);
  }
  EXPECT_EQ(count, 2 * kRounds);
}

class TwoMutexes : public ::testing::Test {
 protected:
  template <typename Function>
  static void ExpectDeadlock(const Function& function) {
    try {
      function();
      ADD_FAILURE() << "the mutex was locked";
    } catch (const std::system_error& error) {
      EXPECT_EQ(error.code(), std::errc::resource_deadlock_would_occur) << error.what();
    }
  }
  template <typename First, typename Second>
  static void ExpectConflict(First& first, Second& second) {
    {
      const std::unique_lock guard(first);
      EXPECT_FALSE(second.try_lock());
      EXPECT_FALSE(second.try_lock_for(11s));
      ExpectDeadlock([&] { second.lock(); });
      EXPECT_TRUE(first.held());
    }
    ExpectDeadlock([&] { const std::scoped_lock both(first, second); });
    const std::unique_lock guard(second);
    EXPECT_TRUE(second.held());
  }

  testing::FakeCluster cluster_;
  BlockingClient client_{cluster_.client_options()};
};

TEST_F(TwoMutexes, AThreadThatWaitsForItsOtherMutexGetsAnException) {
  Lockable plain(client_, "x");
  SharedLockable shared(client_, "x", SessionOptions{});
  MultiLock multi(client_, std::vector<Claim>{{"w"}, {"x"}});
  CachedLock cached(client_, "x");
  ExpectConflict(plain, shared);
  ExpectConflict(shared, multi);
  ExpectConflict(multi, cached);
  ExpectConflict(cached, plain);
}

TEST_F(TwoMutexes, CompatibleModesDoNotConflict) {
  SharedLockable first(client_, "x");
  SharedLockable second(client_, "x");
  const std::shared_lock one(first);
  const std::shared_lock other(second);
  EXPECT_TRUE(first.held() && second.held());
  Lockable writer(client_, "x");
  ExpectDeadlock([&] { writer.lock(); });
}

TEST_F(TwoMutexes, ATaskMayUnlockTheFirstOnAnotherThread) {
  Lockable first(client_, "x");
  Lockable second(client_, "x");
  std::atomic<bool> is_done{false};
  const std::jthread pool([&] {
    first.lock();
    EXPECT_EQ(ErrorOfLock(second), std::error_code());
    is_done = true;
  });
  while (client_.GetLock("x")->waiters == 0) std::this_thread::yield();
  cluster_.Advance(2s);
  EXPECT_FALSE(is_done);
  first.unlock();
  while (!is_done) cluster_.Advance(1ms);
  EXPECT_TRUE(second.held());
}

TEST_F(TwoMutexes, MutexesOfASessionWarnAndKeepWaiting) {
  const BlockingSession session = *client_.OpenSession();
  Lockable first(session, "x");
  Lockable second(session, "x");
  std::atomic<bool> is_done{false};
  const CapturedStderr captured;
  const std::jthread pool([&] {
    first.lock();
    EXPECT_EQ(ErrorOfLock(second), std::error_code());
    is_done = true;
  });
  while (client_.GetLock("x")->waiters == 0) std::this_thread::yield();
  cluster_.Advance(11s);
  EXPECT_FALSE(is_done);
  first.unlock();
  while (!is_done) cluster_.Advance(1ms);
  EXPECT_EQ(captured.Count("still waiting for \"x\""), 1u);
}

TEST_F(TwoMutexes, AnotherThreadCannotUnlockACachedLock) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  CachedLock mutex(client_, "x");
  const std::unique_lock guard(mutex);
  EXPECT_DEATH(std::thread([&] { mutex.unlock(); }).join(), "does not own it");
}

TEST_F(TwoMutexes, AnotherThreadCannotUnlockForOneOfSeveralReaders) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  SharedLockable mutex(client_, "x");
  const std::shared_lock guard(mutex);
  const ReaderThread reader(mutex);
  while (!reader.has_entered()) cluster_.Advance(1ms);
  EXPECT_DEATH(std::thread([&] { mutex.unlock_shared(); }).join(), "not one of them");
}

}  // namespace
}  // namespace lockd
