// Tests of CachedLock against a scripted node.
#include <lockd/cached_lock.h>

#include <gtest/gtest.h>

#include <boost/asio/use_future.hpp>
#include <mutex>
#include <system_error>
#include <thread>
#include <vector>

#include "tests/client/scripted_node.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class Cached : public ::testing::Test {
 protected:
  void SetUp() override { Open({.ttl = 10s}); }
  void Open(SessionOptions options) {
    absl::StatusOr<BlockingSession> opened = client_.OpenSession(std::move(options));
    ASSERT_TRUE(opened.ok()) << opened.status();
    session_ = *std::move(opened);
  }

  ScriptedNode node_;
  BlockingClient client_{{.endpoints = {node_.address()}}};
  BlockingSession session_;
};

TEST_F(Cached, ManySectionsCostOneRequest) {
  CachedLock lock(session_, "a");
  for (int i = 0; i < 1'000; ++i) {
    const std::unique_lock guard(lock);
    EXPECT_TRUE(lock.held());
    EXPECT_EQ(lock.token(), FencingToken(1));
  }
  EXPECT_EQ(node_.counts().acquires, 1u);
  EXPECT_EQ(node_.counts().releases, 0u);
}

TEST_F(Cached, IsGivenBackAtOnceWhenNoSectionIsUnderWay) {
  CachedLock lock(session_, "a");
  lock.lock();
  lock.unlock();
  node_.Mark(false);
  node_.AwaitReleases(1);
  const std::unique_lock guard(lock);
  EXPECT_EQ(lock.token(), FencingToken(2));
  EXPECT_EQ(node_.counts().acquires, 2u);
}

TEST_F(Cached, ASectionThatIsUnderWayIsTheLastOne) {
  CachedLock lock(session_, "a");
  lock.lock();
  const std::stop_token wanted = lock.distributed_lock().wanted();
  node_.Mark(false);
  const AcquireResult other = session_.Acquire("other");  // answered after the push
  EXPECT_TRUE(wanted.stop_requested());
  EXPECT_TRUE(lock.held());
  EXPECT_EQ(node_.counts().releases, 0u);
  lock.unlock();
  node_.AwaitReleases(1);
  const std::unique_lock guard(lock);
  EXPECT_EQ(lock.token(), FencingToken(3));
}

TEST_F(Cached, OneThatIsWantedAtItsGrantServesOneSection) {
  node_.GrantWanted(true);
  CachedLock lock(session_, "a");
  for (uint64_t i = 1; i <= 3; ++i) {
    const std::unique_lock guard(lock);
    EXPECT_TRUE(lock.held());
    EXPECT_EQ(lock.token(), FencingToken(i));
  }
  node_.AwaitReleases(3);
}

TEST_F(Cached, AfterItIsRevokedTheNextSectionHasAnotherHold) {
  CachedLock lock(session_, "a");
  lock.lock();
  node_.Mark(true);
  lock.distributed_lock().WaitForLoss(boost::asio::use_future).wait();
  EXPECT_FALSE(lock.held());
  EXPECT_EQ(lock.distributed_lock().ToStatus().message(), "unlocked by an operator");
  EXPECT_EQ(node_.counts().releases, 0U);
  lock.unlock();
  node_.AwaitReleases(1);
  const std::unique_lock guard(lock);
  EXPECT_TRUE(lock.held());
  EXPECT_EQ(lock.token(), FencingToken(2));
}

TEST_F(Cached, ThreadsExcludeEachOtherWhateverOthersWant) {
  CachedLock lock(session_, "a");
  int64_t count = 0;  // deliberately not atomic
  constexpr int kThreads = 4;
  constexpr int kRounds = 5'000;
  std::vector<std::jthread> threads(kThreads);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (int i = 0; i < kRounds; ++i) {
        const std::unique_lock guard(lock);
        ++count;
        if (i % 500 == 0) node_.Mark(false);
      }
    });
  }
  threads.clear();  // joins
  EXPECT_EQ(count, int64_t{kThreads} * kRounds);
}

TEST_F(Cached, ATryDoesNotWaitForAnotherThread) {
  CachedLock lock(session_, "a");
  const std::unique_lock guard(lock);
  std::jthread([&] {
    EXPECT_FALSE(lock.try_lock());
    EXPECT_FALSE(lock.try_lock_for(1ms));
  }).join();
}

TEST_F(Cached, InJeopardyNoSectionBeginsUntilTheClusterHasAnswered) {
  ASSERT_NO_FATAL_FAILURE(Open({.ttl = 3s}));
  CachedLock lock(session_, "a");
  lock.lock();
  lock.unlock();
  node_.SetSilent(true);
  while (session_.state() == SessionState::kHealthy) std::this_thread::yield();
  EXPECT_FALSE(lock.try_lock());
  node_.SetSilent(false);
  const std::unique_lock guard(lock);
  EXPECT_EQ(session_.state(), SessionState::kHealthy);
  EXPECT_EQ(lock.token(), FencingToken(1));
}

TEST_F(Cached, ALostSessionGivesNoMoreSections) {
  CachedLock lock(session_, "a");
  lock.lock();
  lock.unlock();
  EXPECT_TRUE(session_.Close().ok());
  EXPECT_FALSE(lock.try_lock());
  EXPECT_THROW(lock.lock(), std::system_error);
}

}  // namespace
}  // namespace lockd
