// Readers, semaphores, several names at once, and values, over real sockets against one real node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/use_future.hpp>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <system_error>

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using ::testing::ElementsAre;
using namespace std::chrono_literals;

class Modes : public ::testing::Test {
 protected:
  void SetUp() override {
    absl::StatusOr<BlockingSession> opened = client_.OpenSession({.owner_id = "me"});
    ASSERT_TRUE(opened.ok()) << opened.status();
    session_ = *std::move(opened);
  }

  LoopbackNode node_;
  BlockingClient client_{At(node_)};
  BlockingSession session_;
};

TEST_F(Modes, ReadersShareALockableAndAWriterIsAlone) {
  SharedLockable reader(session_, "a");
  SharedLockable other_reader(session_, "a");
  SharedLockable writer(session_, "a");
  {
    const std::shared_lock reading(reader);
    const std::shared_lock timed(other_reader, 5s);
    EXPECT_TRUE(timed.owns_lock());
    EXPECT_EQ(reader.distributed_lock().mode(), LockMode::kShared);
    EXPECT_FALSE(writer.try_lock());
    EXPECT_FALSE(writer.try_lock_for(10ms));
  }
  const std::unique_lock writing(writer, 5s);
  EXPECT_TRUE(writing.owns_lock());
  EXPECT_FALSE(reader.try_lock_shared());
  EXPECT_FALSE(reader.try_lock_shared_until(std::chrono::steady_clock::now() + 10ms));
  EXPECT_FALSE(reader.held());
}

TEST_F(Modes, AReaderIsToldOfAWriterAndNotOfAnotherReader) {
  const AcquireResult reader =
      session_.Acquire("a", {.mode = LockMode::kShared, .wants_notice = true});
  const auto is_wanted_after = [&](LockMode mode) {
    (void)session_.Acquire("a", {.wait = kTry, .mode = mode});
    (void)session_.Acquire("b");  // answered after the notice, if there is one
    return reader.lock.is_wanted();
  };
  EXPECT_FALSE(is_wanted_after(LockMode::kShared));
  EXPECT_TRUE(is_wanted_after(LockMode::kExclusive));
}

TEST_F(Modes, AMultiLockHasAllOfItsNamesOrNone) {
  MultiLock both(session_, {{"b"}, {"a"}});
  Lockable one(session_, "b");
  {
    const std::unique_lock guard(both);
    EXPECT_THAT(both.distributed_lock().names(), ElementsAre("a", "b"));
    EXPECT_EQ(both.distributed_lock().name(), "a");
    EXPECT_EQ(both.token(), both.distributed_lock().token());
    EXPECT_FALSE(one.try_lock());
  }
  const std::unique_lock guard(one, 5s);
  ASSERT_TRUE(guard.owns_lock());
  EXPECT_FALSE(both.try_lock());
  EXPECT_FALSE(both.try_lock_for(10ms));
  EXPECT_FALSE(client_.GetLock("a")->held);
  MultiLock twice(session_, {{"c"}, {"c"}});
  EXPECT_THROW(twice.lock(), std::system_error);
}

TEST_F(Modes, ARequestThatWouldWaitForItselfIsRefused) {
  const AcquireResult held = session_.Acquire("a");
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  LockRequest again{.claims = {{"a"}}};
  again.waited_for_by = {held.lock.id()};
  const AcquireResult refused = session_.Acquire(again);
  EXPECT_EQ(refused.status, AcquireStatus::kDeadlock);
  EXPECT_EQ(refused.message, "wait cycle: me waits for a");
  EXPECT_TRUE(held.lock.held());

  std::string cycle;
  again.options.wait = 50ms;
  again.on_deadlock = [&cycle](const std::string& told) { cycle = told; };
  EXPECT_EQ(session_.Acquire(again).status, AcquireStatus::kTimedOut);
  EXPECT_EQ(cycle, refused.message);
}

TEST_F(Modes, ASemaphoreGivesAsManyPermitsAsThereAre) {
  const AcquireOptions two_of_three{.wait = kTry, .permits = 2, .of = 3};
  const AcquireOptions one_of_three{.wait = kTry, .permits = 1, .of = 3};
  const AcquireResult two = session_.Acquire("pool", two_of_three);
  EXPECT_TRUE(two.granted()) << two.ToStatus();
  EXPECT_EQ(two.lock.mode(), LockMode::kPermits);
  EXPECT_EQ(session_.Acquire("pool", two_of_three).status, AcquireStatus::kBusy);
  const AcquireResult third = session_.Acquire("pool", one_of_three);
  EXPECT_TRUE(third.granted()) << third.ToStatus();

  const absl::StatusOr<LockRecord> pool = client_.GetLock("pool");
  ASSERT_TRUE(pool.ok()) << pool.status();
  EXPECT_EQ(pool->holds, 2u);
  ASSERT_EQ(pool->holders.size(), 2u);
  EXPECT_EQ(pool->holders[0].permits, 2u);
  EXPECT_EQ(pool->holders[1].token, third.lock.token());
}

TEST_F(Modes, AValueIsReadByOthersAndCanBeReplaced) {
  AcquireResult elected = session_.Acquire({.claims = {{"leader"}}, .value = "here"});
  ASSERT_TRUE(elected.granted()) << elected.ToStatus();
  EXPECT_EQ(client_.GetLock("leader")->holders.at(0).value, "here");
  EXPECT_EQ(session_.SetValue(elected.lock, "there"), SetValueStatus::kDone);
  EXPECT_EQ(client_.GetLock("leader")->holders.at(0).value, "there");
  // A hold that was acquired without a value can get one later.
  const AcquireResult plain = session_.Acquire("plain");
  EXPECT_EQ(plain.lock.SetValue("now", asio::use_future).get(), SetValueStatus::kDone);
  EXPECT_EQ(client_.GetLock("plain")->holders.at(0).value, "now");
  EXPECT_EQ(session_.Release(std::move(elected.lock)), ReleaseStatus::kReleased);
  EXPECT_EQ(session_.SetValue(DistributedLock(), "nowhere"), SetValueStatus::kNotHeld);
}

TEST_F(Modes, TheQueueIsShownToWhoAsksForIt) {
  const AcquireResult held = session_.Acquire("a");
  std::future<AcquireResult> waiting =
      session_.async().Acquire("a", {.wait = 30s, .mode = LockMode::kShared}, asio::use_future);
  EXPECT_EQ(session_.Acquire("b").status, AcquireStatus::kGranted);  // sent after it
  const absl::StatusOr<LockRecord> record = client_.GetLock("a", {.queue_max = 10});
  ASSERT_TRUE(record.ok()) << record.status();
  ASSERT_EQ(record->queue.size(), 1u);
  EXPECT_EQ(record->queue[0].mode, LockMode::kShared);
  EXPECT_EQ(record->queue[0].owner_id, "me");
  EXPECT_TRUE(client_.GetLock("a")->queue.empty());
}

}  // namespace
}  // namespace lockd
