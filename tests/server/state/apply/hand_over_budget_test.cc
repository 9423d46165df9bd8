// The budget of hand-overs, and the locks without holds that it leaves from feature level 3 on.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/state/snapshot/snapshot_loader.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class HandOverBudget : public ::testing::Test {
 protected:
  static constexpr uint64_t kBudget = 4;
  static constexpr uint64_t kOverLimit = 20;

  // Queues kOverLimit requests at "a" that will exceed a limit, and then one that will be granted.
  void Prepare(uint32_t feature_level) {
    d_.Do(SetFeatureLevel{feature_level});
    holder_ = d_.Open();
    last_ = d_.Open();
    Client greedy = d_.Open();
    token_ = d_.Lock(holder_, "a").token;
    d_.Lock(greedy, "b");
    for (uint64_t i = 0; i < kOverLimit; ++i) d_.Queue(greedy, "a");
    d_.Queue(last_, "a");
    d_.ChangeSettings({.locks_per_session_max = 1, .cleanup_holds_max = kBudget});
  }
  void Drain() {
    for (uint64_t i = 0; i < kOverLimit && d_.db().HasBacklog(); ++i) d_.Tick();
    EXPECT_FALSE(d_.db().HasBacklog());
  }

  Driver d_;
  Client holder_;
  Client last_;
  FencingToken token_;
};

TEST_F(HandOverBudget, LevelTwoRemovesAllWaitersInOneEntry) {
  Prepare(2);
  d_.Release(holder_, "a", token_);
  EXPECT_EQ(d_.events().size(), kOverLimit + 1);
  EXPECT_EQ(d_.db().GetLock("a").session, last_.id);
}

TEST_F(HandOverBudget, RemovedWaitersCountAndNewRequestsDoNotOvertake) {
  Prepare(3);
  d_.Release(holder_, "a", token_);
  EXPECT_EQ(d_.events().size(), 1 + kBudget);
  const LockView lock = d_.db().GetLock("a");
  EXPECT_FALSE(lock.held);
  EXPECT_EQ(lock.waiters, kOverLimit - kBudget);
  EXPECT_EQ(d_.db().GetQueue("a", 100).size(), lock.waiters);
  std::vector<LockView> listed;
  d_.db().ListLocks("a", 0, 10, &listed);
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_EQ(listed[0].waiters, lock.waiters);

  EXPECT_EQ(d_.Acquire(holder_, "a").kind, kBusy);
  EXPECT_EQ(d_.Ask(holder_, {{"a", kShared}}, kWaitForever).kind, kQueued);
  Drain();
  EXPECT_EQ(d_.db().GetLock("a").session, last_.id);
  EXPECT_EQ(d_.db().GetLock("a").waiters, 1U);
}

TEST_F(HandOverBudget, ABacklogDoesNotDelayThePlainHandOverOfAnotherLock) {
  Prepare(3);
  Client first = d_.Open();
  Client second = d_.Open();
  const FencingToken other = d_.Lock(first, "c").token;
  d_.Queue(second, "c");
  d_.Release(holder_, "a", token_);
  d_.Release(first, "c", other);
  EXPECT_FALSE(d_.db().GetLock("a").held);
  EXPECT_EQ(d_.db().GetLock("c").session, second.id);
}

TEST_F(HandOverBudget, ASnapshotKeepsAFreeLockWhateverHappensWhileItIsWritten) {
  Prepare(3);
  d_.Release(holder_, "a", token_);
  const Digest digest = d_.db().digest();
  const std::string content = WriteSnapshot(d_.db());
  d_.db().BeginSnapshot();
  Drain();
  d_.Close(last_);
  d_.Lock(holder_, "takes the slot");
  std::string later;
  for (bool is_last = false; !is_last;) {
    std::string piece;
    is_last = d_.db().NextSnapshotPiece(100, &piece);
    later += piece;
  }
  EXPECT_EQ(later, content);

  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  (*loaded)->CheckInvariants();
  EXPECT_EQ((*loaded)->digest(), digest);
  for (uint64_t i = 0; i < kOverLimit; ++i) (*loaded)->Apply(d_.now(), "");
  EXPECT_EQ((*loaded)->GetLock("a").session, last_.id);
}

// A node that has loaded a snapshot does not know which locks were once requested in shared mode.
TEST_F(HandOverBudget, LargeWaitersCostTheSameWhateverModesALockHasSeen) {
  std::vector<uint64_t> readers;
  for (const bool saw_shared : {false, true}) {
    Driver d;
    d.Do(SetFeatureLevel{3});
    Client holder = d.Open();
    Client other = d.Open();
    const FencingToken a = d.Lock(holder, "a").token;
    const FencingToken b = d.Lock(holder, "b").token;
    if (saw_shared) {
      d.Ask(other, {{"a", kShared}}, kWaitForever);
      d.Cancel(other, other.last);
    }
    Acquire large = Driver::AcquireCommand(other.NextHead(), "a", kWaitForever);
    large.spec.more = HoldExtras{.value = std::string(kValueBytesMax, 'v')};
    d.Do(large);
    for (int i = 0; i < 3; ++i) d.Ask(other, {{"b", kShared}}, kWaitForever);
    d.ChangeSettings({.cleanup_holds_max = kBudget});
    d.DoAll({Release{holder.NextHead(), "a", a}, Release{holder.NextHead(), "b", b}});
    readers.push_back(d.db().GetLock("b").holds);
  }
  EXPECT_EQ(readers, (std::vector<uint64_t>{1, 1}));
}

TEST_F(HandOverBudget, ReservedNamesCount) {
  d_.Do(SetFeatureLevel{3});
  Client holder = d_.Open();
  Client waiter = d_.Open();
  for (int i = 0; i < 6; ++i) {
    d_.Lock(holder, absl::StrCat("b", i));
    d_.Ask(waiter, {{absl::StrCat("a", i)}, {absl::StrCat("b", i)}}, kWaitForever);
  }
  d_.ChangeSettings({.cleanup_holds_max = kBudget});
  d_.Do(Reconcile{holder.NextHead(), Sequence(0), Sequence(6), {}});
  EXPECT_EQ(d_.events().size(), kBudget / 2);
  Drain();
  EXPECT_EQ(d_.db().waiter_count(), 0U);
  EXPECT_EQ(d_.db().lock_count(), 12U);
}

}  // namespace
}  // namespace lockd::state
