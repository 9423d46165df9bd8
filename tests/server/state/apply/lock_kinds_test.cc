// Tests of requests other than an exclusive lock on one name. The compatibility of modes and
// fairness are tested in lock_modes_test.cc.

#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::SizeIs;

class LockKinds : public ::testing::Test {
 protected:
  LockKinds() {
    d_.Do(Bootstrap{ClusterId(5), 2, Settings{}, {{NodeId(1), "p:1", "c:1", Incarnation(1)}}});
    ann_ = d_.Open(10'000);
    ben_ = d_.Open(10'000);
    cat_ = d_.Open(10'000);
  }

  static state::Acquire Request(Mutation head, std::vector<Claim> claims, int64_t wait_ms = 0,
                                HoldExtras more = {}) {
    state::Acquire acquire = Driver::AcquireCommand(std::move(head), claims[0].name, wait_ms);
    acquire.spec.mode = claims[0].mode;
    more.permits = claims[0].permits;
    more.of = claims[0].of;
    more.also.assign(claims.begin() + 1, claims.end());
    acquire.spec.more.Set(std::move(more));
    return acquire;
  }
  AcquireResult Ask(Client& client, std::vector<Claim> claims, int64_t wait_ms = 0,
                    HoldExtras more = {}) {
    return Driver::AcquireOf(
        d_.Do(Request(client.NextHead(), std::move(claims), wait_ms, std::move(more))));
  }
  ReleaseOutcome Free(Client& client, Sequence acquire, bool is_unused = false) {
    const CommandResult result =
        d_.Do(state::Release{client.NextHead(), "", FencingToken(0), acquire, is_unused});
    return std::get<ReleaseResult>(result.value).outcome;
  }
  // Returns the sessions whose waiting requests the last entry granted.
  [[nodiscard]] std::vector<SessionId> Granted() const {
    std::vector<SessionId> sessions;
    for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) {
      if (done.result.kind == kGranted) sessions.push_back(done.session);
    }
    return sessions;
  }

  Driver d_;
  Client ann_, ben_, cat_;
};

TEST_F(LockKinds, ReadersShareAndTheFloorIsTheOldestOfThem) {
  const AcquireResult first = Ask(ann_, {{"a", kShared}});
  const AcquireResult second = Ask(ben_, {{"a", kShared}});
  ASSERT_EQ(first.kind, kGranted);
  ASSERT_EQ(second.kind, kGranted);
  EXPECT_EQ(second.grant.fence_floor, first.grant.token);
  EXPECT_EQ(Ask(cat_, {{"a"}}).kind, kBusy);
  const LockView view = d_.db().GetLock("a");
  EXPECT_EQ(view.mode, kShared);
  EXPECT_EQ(view.holds, 2U);
  ASSERT_THAT(view.others, SizeIs(1));
  EXPECT_EQ(view.others[0].session, ben_.id);
  EXPECT_EQ(d_.Release(ann_, "a", first.grant.token), ReleaseOutcome::kReleased);
  EXPECT_EQ(d_.Release(ben_, "a", second.grant.token), ReleaseOutcome::kReleased);
  EXPECT_FALSE(d_.db().GetLock("a").held);
}

TEST_F(LockKinds, SeveralNamesAreGrantedAtOnceOrNone) {
  d_.Lock(ann_, "b");
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b"}, {"c"}}).kind, kBusy);
  EXPECT_EQ(Ask(cat_, {{"a"}, {"c"}}).kind, kGranted) << "a try reserves nothing";
  EXPECT_EQ(d_.db().lock_count(), 3U);
}

TEST_F(LockKinds, AWaitingRequestReservesWhatItHasTaken) {
  const Grant b = d_.Lock(ann_, "b");
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b"}, {"c"}}, kWaitForever).kind, kQueued);
  const LockView reserved = d_.db().GetLock("a");
  EXPECT_EQ(reserved.state, HoldState::kReserved);
  EXPECT_EQ(reserved.session, ben_.id);
  EXPECT_TRUE(reserved.token.is_zero());
  EXPECT_EQ(Ask(cat_, {{"a"}}).kind, kBusy);
  const AcquireResult c = Ask(cat_, {{"c"}});
  EXPECT_EQ(c.kind, kGranted) << "names further on are free";
  // The request reserves b, and then waits at c.
  d_.Release(ann_, "b", b.token);
  EXPECT_THAT(Granted(), SizeIs(0));
  EXPECT_EQ(d_.db().GetLock("b").state, HoldState::kReserved);
  d_.At(1'500);
  EXPECT_THAT(d_.db().GetQueue("c", 10), SizeIs(1));
  d_.Release(cat_, "c", c.grant.token);
  EXPECT_THAT(Granted(), ElementsAre(ben_.id));
  for (const char* name : {"a", "b", "c"}) {
    EXPECT_EQ(d_.db().GetLock(name).state, HoldState::kHeld) << name;
    EXPECT_EQ(d_.db().GetLock(name).token, d_.db().GetLock("a").token) << name;
  }
  // Releasing any one name releases the whole hold.
  EXPECT_EQ(d_.Release(ben_, "a", d_.db().GetLock("a").token), ReleaseOutcome::kReleased);
  EXPECT_EQ(d_.db().lock_count(), 0U);
}

TEST_F(LockKinds, WhatWasReservedIsFreeWhenTheRequestGoes) {
  d_.Lock(ann_, "b");
  Ask(ben_, {{"a"}, {"b"}}, kWaitForever);
  const Sequence both = ben_.last;
  Ask(cat_, {{"a"}}, kWaitForever);
  EXPECT_EQ(d_.Cancel(ben_, both).outcome, CancelOutcome::kCancelled);
  EXPECT_THAT(Granted(), ElementsAre(cat_.id));
}

TEST_F(LockKinds, AReservedNameCannotBeReleasedByItsNumber) {
  d_.Lock(ann_, "b");
  Ask(ben_, {{"a"}, {"b"}}, kWaitForever);
  for (uint64_t number = 1; number <= d_.db().last_number(); ++number) {
    EXPECT_EQ(d_.Release(ben_, "a", FencingToken(number)), ReleaseOutcome::kStale);
  }
}

TEST_F(LockKinds, PermitsAreGivenAsLongAsThereAreEnough) {
  EXPECT_EQ(Ask(ann_, {{"pool", kPermits, 2, 3}}).kind, kGranted);
  EXPECT_EQ(Ask(ben_, {{"pool", kPermits, 2, 3}}).kind, kBusy);
  EXPECT_EQ(Ask(ben_, {{"pool", kPermits, 2, 4}}).kind, kGranted) << "the pool has grown";
  EXPECT_EQ(Ask(cat_, {{"pool", kPermits, 1, 4}}).kind, kBusy);
  EXPECT_EQ(Ask(cat_, {{"pool"}}).kind, kBusy);
}

TEST_F(LockKinds, AThousandReadersBehindAWriterAreServedOverSeveralEntries) {
  Settings settings;
  settings.cleanup_holds_max = 10;
  d_.ChangeSettings(settings);
  const Grant writer = d_.Lock(ann_, "a");
  for (int i = 0; i < 25; ++i) Ask(ben_, {{"a", kShared}}, kWaitForever);
  d_.Release(ann_, "a", writer.token);
  EXPECT_THAT(Granted(), SizeIs(11)) << "the first one is free, ten more";
  EXPECT_TRUE(d_.db().HasBacklog());
  d_.Tick();
  EXPECT_THAT(Granted(), SizeIs(10));
  d_.Tick();
  EXPECT_THAT(Granted(), SizeIs(4));
  EXPECT_FALSE(d_.db().HasBacklog());
}

// The clean-up must visit each waiter once. A quadratic algorithm would take minutes here.
TEST_F(LockKinds, ACrowdOfWaitersEndsWithItsSession) {
  d_.Lock(ann_, "a");
  constexpr int kWaiters = 30'000;
  for (int i = 0; i < kWaiters; i += 1'000) {
    std::vector<Command> commands;
    commands.reserve(1'000);
    for (int k = 0; k < 1'000; ++k) {
      commands.emplace_back(Request(ann_.NextHead(), {{"a", kShared}}, kWaitForever));
    }
    ann_.acknowledged_through = ann_.last;
    BatchBuilder builder;
    for (const Command& command : commands) builder.Add(command);
    d_.db().Apply(d_.now(), builder.Take(WallTime(1)));
  }
  ASSERT_EQ(d_.db().waiter_count(), uint64_t{kWaiters});
  d_.Close(ann_);
  while (d_.db().HasBacklog()) d_.Tick();
  EXPECT_EQ(d_.db().waiter_count(), 0U);
  EXPECT_EQ(d_.db().lock_count(), 0U);
}

TEST_F(LockKinds, ADeadHoldStaysClosedForItsLockDelay) {
  HoldExtras more;
  more.lock_delay_ms = 3'000;
  Ask(ann_, {{"a"}, {"b", kShared}}, 0, more);
  d_.At(5'000);
  d_.KeepAlive(ben_);
  d_.KeepAlive(cat_);
  const int64_t end_ms = ServerDurationMs(10'000);
  Ask(ben_, {{"a"}}, kWaitForever);
  d_.TickAt(end_ms);
  EXPECT_THAT(Granted(), SizeIs(0));
  const LockView closed = d_.db().GetLock("a");
  EXPECT_EQ(closed.state, HoldState::kClosed);
  EXPECT_FALSE(d_.db().SessionIsLive(ann_.id));
  EXPECT_EQ(Ask(cat_, {{"b"}}).kind, kBusy);
  EXPECT_EQ(Ask(cat_, {{"b", kShared}}).kind, kGranted) << "it blocks in its mode only";
  d_.TickAt(end_ms + 2'999);
  EXPECT_THAT(Granted(), SizeIs(0));
  d_.TickAt(end_ms + 3'000);
  EXPECT_THAT(Granted(), ElementsAre(ben_.id));
  EXPECT_THAT(d_.EventsOf<HoldExpired>(), SizeIs(0));
}

TEST_F(LockKinds, AtLeastCountsAlsoAfterAReleaseButNotWhenItWasUnused) {
  HoldExtras more;
  more.at_least_ms = 2'000;
  Ask(ann_, {{"job"}}, 0, more);
  d_.At(500);
  EXPECT_EQ(Free(ann_, ann_.last), ReleaseOutcome::kReleased);
  EXPECT_EQ(Ask(ben_, {{"job"}}).kind, kBusy);
  d_.TickAt(2'000);
  EXPECT_EQ(Ask(ben_, {{"job"}}, 0, more).kind, kGranted);
  EXPECT_EQ(Free(ben_, ben_.last, true), ReleaseOutcome::kReleased);
  EXPECT_EQ(Ask(ann_, {{"job"}}).kind, kGranted);
}

TEST_F(LockKinds, AValueIsShownAndChangedByItsHolderOnly) {
  HoldExtras more;
  more.value = "node-1";
  Ask(ann_, {{"leader"}}, 0, more);
  const Sequence acquire = ann_.last;
  EXPECT_EQ(d_.db().GetLock("leader").value, "node-1");
  const auto set = [&](Client& client, const char* value) {
    const CommandResult result = d_.Do(SetValue{client.NextHead(), acquire, value});
    return std::get<SetValueResult>(result.value).outcome;
  };
  EXPECT_EQ(set(ann_, "node-1, ready"), SetValueOutcome::kDone);
  EXPECT_EQ(set(ben_, "mine"), SetValueOutcome::kStale);
  EXPECT_EQ(d_.db().GetLock("leader").value, "node-1, ready");
  EXPECT_EQ(set(ann_, ""), SetValueOutcome::kDone);
  EXPECT_EQ(d_.db().GetLock("leader").value, "");
}

}  // namespace
}  // namespace lockd::state
