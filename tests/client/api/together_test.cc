// Tests of conversions, marks, the ends of holds and tickets, against one real node.
#include <gtest/gtest.h>

#include <boost/asio/use_future.hpp>
#include <future>
#include <mutex>
#include <string>
#include <thread>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

class Together : public ::testing::Test {
 protected:
  static BlockingSession Open(BlockingClient& client) {
    absl::StatusOr<BlockingSession> opened = client.OpenSession();
    EXPECT_TRUE(opened.ok()) << opened.status();
    return opened.ok() ? *std::move(opened) : BlockingSession();
  }

  LoopbackNode node_;
  BlockingClient client_{At(node_)};
  BlockingSession one_ = Open(client_);
  BlockingSession two_ = Open(client_);
};

TEST_F(Together, ALockIsConvertedDownAndUp) {
  const AcquireResult writer = one_.Acquire("a");
  ASSERT_TRUE(writer.granted()) << writer.ToStatus();
  const ConvertResult down = one_.Convert(writer.lock, LockMode::kShared);
  EXPECT_TRUE(down.converted()) << down.ToStatus();
  AcquireResult reader = two_.Acquire("a", {.wait = kTry, .mode = LockMode::kShared});
  ASSERT_TRUE(reader.granted()) << reader.ToStatus();
  EXPECT_EQ(one_.Convert(writer.lock, LockMode::kExclusive, {.wait = kTry}).status,
            ConvertStatus::kBusy);
  EXPECT_EQ(writer.lock.mode(), LockMode::kShared);

  std::future<ConvertResult> up = writer.lock.Convert(LockMode::kExclusive, {}, asio::use_future);
  EXPECT_TRUE(one_.Acquire("later").status ==
              AcquireStatus::kGranted);  // the conversion is in the queue by now
  EXPECT_EQ(two_.Convert(reader.lock, LockMode::kExclusive).status, ConvertStatus::kDeadlock);
  two_.Release(std::move(reader.lock));
  EXPECT_TRUE(up.get().converted());
  EXPECT_EQ(writer.lock.mode(), LockMode::kExclusive);
}

TEST_F(Together, TwoCachedLocksTakeTurns) {
  CachedLock here(one_, "count");
  CachedLock there(two_, "count");
  int64_t count = 0;  // deliberately not atomic
  const auto work = [&count](CachedLock& lock) {
    for (int i = 0; i < 200; ++i) {
      const std::unique_lock guard(lock);
      ++count;
    }
  };
  {
    const std::jthread other([&] { work(there); });
    work(here);
  }
  EXPECT_EQ(count, 400);
}

TEST_F(Together, ATicketMovesTheLocks) {
  AcquireResult held = one_.Acquire("a");
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  const absl::StatusOr<std::string> ticket = one_.WriteTicket();
  ASSERT_TRUE(ticket.ok()) << ticket.status();
  BlockingClient other(At(node_));
  absl::StatusOr<BlockingResumedSession> resumed = other.ResumeSession(*ticket);
  ASSERT_TRUE(resumed.ok()) << resumed.status();
  ASSERT_EQ(resumed->locks.size(), 1u);
  EXPECT_EQ(two_.Acquire("a", {.wait = kTry}).status, AcquireStatus::kBusy);
  EXPECT_EQ(resumed->session.Release(std::move(resumed->locks[0])), ReleaseStatus::kReleased);
  EXPECT_EQ(two_.Acquire("a", {.wait = kTry}).status, AcquireStatus::kGranted);
  EXPECT_TRUE(absl::IsFailedPrecondition(client_.ResumeSession(*ticket).status()));
}

TEST_F(Together, TheNextHolderLearnsThatTheLastOneRanOutOfTime) {
  const AcquireResult held = one_.Acquire("a", {.max_hold = 50ms});
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  const AcquireResult next = two_.Acquire("a", {.wait = 10s});
  ASSERT_TRUE(next.granted()) << next.ToStatus();
  EXPECT_EQ(next.lock.previous(), HoldEnd::kMaxHold);
}

}  // namespace
}  // namespace lockd
