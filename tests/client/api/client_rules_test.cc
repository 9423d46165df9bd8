// Tests of the rules in docs/clients.md that concern the types of C++.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/cached_lock.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include "protocol/base/random.h"
#include "tests/client/blocking_fixture.h"
#include "tests/client/captured_stderr.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// A thread that stays alive between its steps, as that of a pool does.
class PoolThread {
 public:
  std::future<void> Start(std::function<void()> step) {
    return boost::asio::post(pool_, std::packaged_task<void()>(std::move(step)));
  }
  void Run(std::function<void()> step) { Start(std::move(step)).get(); }

 private:
  boost::asio::thread_pool pool_{1};
};

class ClientRules : public BlockingFixture {
 protected:
  void AwaitWaiters(uint64_t count) {
    Await([&] { return CountWaiters("a") == count; });
  }

  template <typename Mutex>
  void ExpectWaitAfterHandOn(Mutex& first, Mutex& second) {
    cluster_.Advance(1min);  // The client does not repeat a warning sooner.
    PoolThread dispatcher;
    dispatcher.Run([&] {
      first.lock();
      first.hand_on();
    });
    const FencingToken token = first.token();
    const size_t warnings = log_.Count("still waiting");
    auto next = dispatcher.Start([&] { const std::unique_lock guard(second); });
    Await([&] { return log_.Count("still waiting") > warnings; }, 500ms);
    EXPECT_EQ(next.wait_for(0s), std::future_status::timeout);
    EXPECT_TRUE(first.held());
    EXPECT_EQ(first.token(), token);
    first.unlock();
    Get(next);
  }

  const CapturedStderr log_;
};

TEST_F(ClientRules, AnUnlockAfterAFailedTryReleasesNothing) {
  Lockable mutex(*client_, "a");
  const std::unique_lock guard(mutex);
  std::jthread([&] {
    EXPECT_FALSE(mutex.try_lock());
    mutex.unlock();
  }).join();
  EXPECT_TRUE(mutex.held());
  EXPECT_EQ(log_.Count("ignored an unlock() of \"a\""), 1u);
}

TEST_F(ClientRules, NorDoesItReleaseTheHoldOfAThreadThatWasWaiting) {
  AcquireResult other = rival_.Acquire("a");
  Lockable mutex(*client_, "a");
  PoolThread owner;
  auto locked = owner.Start([&] { mutex.lock(); });
  AwaitWaiters(1);
  EXPECT_FALSE(mutex.try_lock_for(1s));
  other.lock.Release();
  Get(locked);
  mutex.unlock();
  EXPECT_TRUE(mutex.held());
}

// Threads try, unlock and hand on in a random order, also when they should not, and holds are lost.
TEST_F(ClientRules, RandomCallsOnASharedMutexFollowTheModel) {
  constexpr size_t kThreads = 3;
  constexpr size_t kNoThread = kThreads;
  struct Model {
    FencingToken token{};
    size_t owner = kNoThread;
    bool is_held = false;
    std::array<bool, kThreads> has_failed{};
  };
  std::array<PoolThread, kThreads> threads;
  Lockable mutex(*client_, "a");
  Model model;
  Random random(1);
  for (int step = 0; step < 500 && !HasFailure(); ++step) {
    const size_t caller = random.Below(kThreads);
    const uint64_t action = random.Below(10);
    if (action == 9 && model.is_held) {
      ASSERT_TRUE(observer_.Unlock("a").ok());
      cluster_.Advance(0ms);
      model.is_held = false;
    }
    threads[caller].Run([&] {
      if (action < 5) {
        EXPECT_EQ(mutex.try_lock(), model.token.is_zero()) << step;
        model.has_failed[caller] = true;
        if (model.token.is_zero())
          model = {.token = mutex.token(), .owner = caller, .is_held = true};
      } else if (action < 8) {
        mutex.unlock();
        if (model.owner == caller || model.owner == kNoThread || !model.has_failed[caller])
          model = {};
      } else if (action == 8) {
        mutex.hand_on();
        if (model.owner == caller) model.owner = kNoThread;
      }
      EXPECT_EQ(mutex.token(), model.token) << step;
      EXPECT_EQ(mutex.held(), model.is_held) << step;
    });
    EXPECT_EQ(IsUnused("a"), model.token.is_zero()) << step;  // Even a revoked hold stays.
  }
}

TEST_F(ClientRules, AfterHandingOnTheThreadWaitsLikeAnyOther) {
  Lockable plain(*client_, "a");
  Lockable same_name(*client_, "a");
  MultiLock multi(*client_, {"a", "b"});
  CachedLock cached(*client_, "a");
  ExpectWaitAfterHandOn(plain, same_name);
  ExpectWaitAfterHandOn(plain, plain);
  ExpectWaitAfterHandOn(multi, multi);
  ExpectWaitAfterHandOn(cached, cached);
  EXPECT_EQ(log_.Count("still waiting"), 4u);
}

TEST_F(ClientRules, ReadsThatWereHandedOnLastUntilTheLastUnlock) {
  SharedLockable mutex(*client_, "a");
  for (int i = 0; i < 3; ++i) {
    mutex.lock_shared();
    mutex.hand_on();
  }
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(mutex.held());
    std::jthread([&] { mutex.unlock_shared(); }).join();
  }
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(ClientRules, ALostHoldThatWasHandedOnIsNotReplaced) {
  Lockable mutex(*client_->OpenSession(), "a");
  mutex.lock();
  mutex.hand_on();
  ASSERT_TRUE(observer_.Unlock("a").ok());
  Await([&] { return !mutex.held(); });
  EXPECT_FALSE(mutex.try_lock_for(30s));
  EXPECT_EQ(log_.Count("still waiting for \"a\""), 1u);
}

TEST_F(ClientRules, TheEndOfAClientLeavesItsLocksToExpire) {
  const DistributedLock blocking = client_->Acquire("a").lock;
  auto pending = client_->async().Acquire("b", {}, boost::asio::use_future);
  const DistributedLock asynchronous = Get(pending).lock;
  client_.reset();
  EXPECT_FALSE(blocking.held());
  EXPECT_FALSE(asynchronous.held());
  for (const std::string name : {"a", "b"}) {
    EXPECT_FALSE(IsUnused(name));
    EXPECT_EQ(log_.Count("lost the lock \"" + name + "\": its client or session was closed"), 1u);
  }
  cluster_.Advance(1min);
  EXPECT_EQ(rival_.Acquire("a", {.wait = kTry}).lock.previous(), HoldEnd::kExpired);
}

TEST_F(ClientRules, TheLocksOfAClosedSessionPassOnWhenTheLastIsDropped) {
  const BlockingSession session = *client_->OpenSession({.ttl = 1min});
  DistributedLock first = session.Acquire("b").lock;
  DistributedLock second = session.Acquire("c").lock;
  const AcquireResult blocker = rival_.Acquire("a");
  auto waiting = session.async().Acquire("a", {}, boost::asio::use_future);
  AwaitWaiters(1);
  EXPECT_TRUE(session.Close().ok());
  EXPECT_EQ(Get(waiting).status, AcquireStatus::kSessionLost);
  EXPECT_FALSE(first.held());
  first.Reset();
  cluster_.Advance(5s);
  EXPECT_EQ(CountWaiters("a"), 0u);
  EXPECT_FALSE(IsUnused("c"));
  second.Reset();
  cluster_.Advance(2s);
  EXPECT_TRUE(IsUnused("c"));
  EXPECT_EQ(rival_.Acquire("c", {.wait = kTry}).lock.previous(), HoldEnd::kExpired);
}

TEST_F(ClientRules, ADestroyedMutexLosesTheHoldOfAnotherThread) {
  PoolThread worker;
  const auto destroy = [&](auto mutex, const std::string& name) {
    worker.Run([&] { mutex->lock(); });
    mutex.reset();
    cluster_.Advance(2s);
    EXPECT_FALSE(IsUnused(name));
    cluster_.Advance(1min);
    EXPECT_EQ(rival_.Acquire(name, {.wait = kTry}).lock.previous(), HoldEnd::kExpired);
  };
  destroy(std::make_unique<Lockable>(*client_, "a"), "a");
  destroy(std::make_unique<CachedLock>(*client_, "b"), "b");
}

TEST_F(ClientRules, ANestedReadBehindAWriterWarnsOnce) {
  const AcquireOptions shared{.mode = LockMode::kShared};
  AcquireResult outer = client_->OpenSession()->Acquire("a", shared);
  rival_.async().Acquire("a", {}, [](const AcquireResult&) {});
  AwaitWaiters(1);
  auto inner = client_->OpenSession()->async().Acquire("a", shared, boost::asio::use_future);
  AwaitWaiters(2);
  cluster_.Advance(9s);
  EXPECT_EQ(log_.Text(), "");
  cluster_.Advance(1s);
  EXPECT_EQ(log_.Count("still waiting for \"a\" after 10 s, which this client itself holds"), 1u);
  cluster_.Advance(20s);
  outer.lock.Release();
  EXPECT_TRUE(Get(inner).granted());
  EXPECT_EQ(log_.Count("\n"), 1u);
}

TEST_F(ClientRules, AnUpgradeWarnsOnlyOfAnotherHoldOfItsClient) {
  const BlockingSession session = *client_->OpenSession();
  const AcquireResult update = session.Acquire("a", {.mode = LockMode::kUpdate});
  for (const BlockingSession* reader : {&rival_, &session}) {
    const AcquireResult read = reader->Acquire("a", {.mode = LockMode::kShared});
    EXPECT_FALSE(session.Convert(update.lock, LockMode::kExclusive, {.wait = 12s}));
    EXPECT_EQ(log_.Count("still waiting"), reader == &session ? 1u : 0u);
  }
}

TEST_F(ClientRules, AFailedTryHasACauseThatIsLoggedOnce) {
  const auto expect = [&](auto&& mutex, absl::StatusCode code, size_t lines) {
    for (int i = 0; i < 2; ++i) {
      EXPECT_FALSE(mutex.try_lock());
      EXPECT_EQ(LastLockError().code(), code);
    }
    EXPECT_EQ(log_.Count("cannot lock"), lines);
  };
  const AcquireResult held = rival_.Acquire("a");
  expect(Lockable(*client_, "a"), absl::StatusCode::kAlreadyExists, 0);
  expect(CachedLock(*client_, ""), absl::StatusCode::kInvalidArgument, 1);
  BlockingClient misconfigured({.endpoints = {"a:1 b:2"}});
  expect(MultiLock(misconfigured, {"a", "b"}), absl::StatusCode::kInvalidArgument, 2);
  EXPECT_THAT(LastLockError().ToString(), ::testing::HasSubstr("a:1 b:2"));
  cluster_.SetUnreachable(true);
  expect(Lockable(*client_, "a"), absl::StatusCode::kUnavailable, 3);
  cluster_.SetUnreachable(false);
  std::jthread([] { EXPECT_TRUE(LastLockError().ok()); }).join();
}

TEST_F(ClientRules, ALossIsLoggedOnceWithItsCause) {
  const BlockingSession session = *client_->OpenSession();
  std::vector<AcquireResult> holds;
  holds.reserve(21);
  holds.push_back(session.Acquire("brief", {.max_hold = 1s}));
  for (int i = 0; i < 20; ++i) holds.push_back(session.Acquire(std::to_string(i)));
  ASSERT_TRUE(observer_.Unlock("0").ok());
  cluster_.Advance(2s);
  cluster_.EndSession(session.id());
  holds.clear();
  EXPECT_EQ(log_.Count("lost the lock \"brief\": the maximum hold time"), 1u);
  EXPECT_EQ(log_.Count("lost the lock \"0\": unlocked by an operator"), 1u);
  EXPECT_EQ(log_.Count("its session"), 10u);
  EXPECT_EQ(log_.Count("lost more locks"), 1u);
}

TEST_F(ClientRules, ACloseAfterTheReleaseAndAQuietClientLogNothing) {
  AcquireResult released = client_->OpenSession()->Acquire("b");
  released.lock.Reset();
  client_.reset();
  ClientOptions options = cluster_.client_options();
  options.quiet = true;
  BlockingClient quiet(options);
  const AcquireResult lost = quiet.OpenSession()->Acquire("a", {.max_hold = 12s});
  EXPECT_TRUE(Lockable(quiet, "a").try_lock_for(1min));
  EXPECT_FALSE(Lockable(quiet, "").try_lock());
  EXPECT_EQ(log_.Text(), "");
}

TEST_F(ClientRules, OnlyAnExclusiveHolderLeads) {
  const LeaderElection election(*client_, "a");
  const AcquireResult held = rival_.Acquire("a", {.mode = LockMode::kShared});
  EXPECT_FALSE(election.Leader().value().has_value());
  ASSERT_TRUE(rival_.Convert(held.lock, LockMode::kExclusive));
  EXPECT_TRUE(election.Leader().value().has_value());
}

}  // namespace
}  // namespace lockd
