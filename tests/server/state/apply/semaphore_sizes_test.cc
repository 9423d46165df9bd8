// Requests that disagree on the size of a semaphore.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class Sizes : public ::testing::Test {
 protected:
  Sizes() { d_.Do(SetFeatureLevel{6}); }

  void Raise() { d_.Do(SetFeatureLevel{7}); }
  AcquireResult Take(Client& client, uint64_t of, int64_t wait_ms = 0) {
    return d_.Ask(client, {{"pool", kPermits, 1, of}}, wait_ms);
  }
  [[nodiscard]] std::vector<SessionId> Served() const {
    std::vector<SessionId> sessions;
    for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) sessions.push_back(done.session);
    return sessions;
  }

  Driver d_;
  Client ann_ = d_.Open(), ben_ = d_.Open(), cat_ = d_.Open(), dan_ = d_.Open();
};

TEST_F(Sizes, ALargerSizeWaitsUntilTheSmallerOneHasLeft) {
  Raise();
  const FencingToken anns = Take(ann_, 2).grant.token;
  const FencingToken bens = Take(ben_, 2).grant.token;
  EXPECT_EQ(Take(cat_, 20).kind, kBusy);
  EXPECT_EQ(Take(cat_, 20, kWaitForever).kind, kQueued);
  EXPECT_EQ(Take(dan_, 20, kWaitForever).kind, kQueued);
  d_.Release(ann_, "pool", anns);
  EXPECT_THAT(Served(), ElementsAre(cat_.id));
  d_.Release(ben_, "pool", bens);
  EXPECT_THAT(Served(), ElementsAre(dan_.id));
  EXPECT_EQ(Take(ann_, 20).kind, kGranted);
}

TEST_F(Sizes, OwnHoldsDoNotCountButThoseOfOthersBehindThemDo) {
  Raise();
  EXPECT_EQ(Take(ann_, 1).kind, kGranted);
  EXPECT_EQ(Take(ann_, 2).kind, kGranted);
  EXPECT_EQ(Take(ben_, 9).kind, kBusy);
  d_.Close(ann_);

  EXPECT_EQ(Take(ben_, 3).kind, kGranted);
  EXPECT_EQ(Take(cat_, 2).kind, kGranted);
  EXPECT_EQ(Take(cat_, 9).kind, kGranted);
  EXPECT_EQ(Take(cat_, 9).kind, kBusy);
}

TEST_F(Sizes, AReservationCountsAndSoDoesALaterName) {
  Raise();
  d_.Lock(dan_, "z");
  d_.Ask(ann_, {{"pool", kPermits, 1, 1}, {"z"}}, kWaitForever);
  EXPECT_EQ(d_.Ask(ben_, {{"a"}, {"pool", kPermits, 1, 5}}).kind, kBusy);
}

TEST_F(Sizes, HoldsFromBeforeTheRaiseStayAndCountAfterIt) {
  Take(ann_, 1);
  EXPECT_EQ(Take(ben_, 20).kind, kGranted);
  Raise();
  EXPECT_EQ(Take(cat_, 20).kind, kBusy);
  const auto loaded = LoadSnapshot(WriteSnapshot(d_.db()));
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  (*loaded)->CheckInvariants();
}

// A node that loads a snapshot would mark the holder, so all others must too.
TEST_F(Sizes, AWaiterThatTheRaiseHoldsBackMarksTheHolder) {
  d_.ChangeSettings({.cleanup_holds_max = 1});
  const FencingToken token = d_.Lock(dan_, "pool").token;
  Acquire caching = Driver::AcquireCommand(ann_.NextHead(), "pool", kWaitForever);
  caching.spec = {.mode = kPermits,
                  .more = HoldExtras{.permits = 1, .of = 2, .wants_notice = true}};
  d_.Do(caching);
  Take(ben_, 20, kWaitForever);
  Take(cat_, 20, kWaitForever);
  d_.DoAll({Release{dan_.NextHead(), "pool", token}, SetFeatureLevel{7}});
  EXPECT_THAT(Served(), ElementsAre(ann_.id, ben_.id));
  EXPECT_THAT(d_.EventsOf<HoldMarked>(), SizeIs(1));
  d_.Tick();
  EXPECT_THAT(Served(), IsEmpty());
}

}  // namespace
}  // namespace lockd::state
