// Tests of the marks on holds (wanted, revoked), and of how the next holder learns the way in which
// the previous hold ended.

#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Unlocked = UnlockResult::Kind;

class Marks : public ::testing::Test {
 protected:
  Marks() {
    d_.Do(Bootstrap{ClusterId(5), 2, Settings{}, {{NodeId(1), "p:1", "c:1", Incarnation(1)}}});
    d_.At(1'000);
    ann_ = d_.Open(10'000);
    ben_ = d_.Open(20'000);
    cat_ = d_.Open(20'000);
  }

  // Sends an acquire. The claims must ascend by name, and their default mode is exclusive.
  AcquireResult Ask(Client& client, std::vector<Claim> claims, int64_t wait_ms = 0,
                    HoldExtras more = {}) {
    state::Acquire acquire = Driver::AcquireCommand(client.NextHead(), claims.at(0).name, wait_ms);
    acquire.spec.mode = claims[0].mode;
    more.permits = claims[0].permits;
    more.of = claims[0].of;
    more.also.assign(claims.begin() + 1, claims.end());
    acquire.spec.more = std::move(more);
    return Driver::AcquireOf(d_.Do(acquire));
  }
  // Acquires a hold with `wants_notice`, and returns its acquire id.
  Sequence Watch(Client& client, std::vector<Claim> claims) {
    HoldExtras more;
    more.wants_notice = true;
    EXPECT_EQ(Ask(client, std::move(claims), 0, more).kind, kGranted);
    return client.last;
  }
  ReleaseOutcome Free(Client& client, Sequence acquire, bool is_unused = false) {
    const CommandResult result =
        d_.Do(state::Release{client.NextHead(), "", FencingToken(0), acquire, is_unused});
    return std::get<ReleaseResult>(result.value).outcome;
  }
  UnlockResult Unlock(std::string name, FencingToken token = FencingToken(0), bool is_now = false) {
    const CommandResult result = d_.Do(state::Unlock{std::move(name), token, is_now, "op", "why"});
    EXPECT_EQ(result.refusal, Refusal::kNone);
    return std::get<UnlockResult>(result.value);
  }
  EndSessionResult EndSession(const Client& client, bool is_now = false) {
    const CommandResult result = d_.Do(state::EndSession{client.id, is_now, "op", "why"});
    return std::get<EndSessionResult>(result.value);
  }
  [[nodiscard]] std::vector<Sequence> Wanted(const Client& client) {
    return d_.db().WantedAcquires(client.id, kMarkedHoldsMax);
  }
  [[nodiscard]] std::vector<Sequence> Revoked(const Client& client) {
    return d_.db().RevokedAcquires(client.id);
  }
  // Returns the previous end that a try for `name` reports. The hold is then released as unused,
  // which leaves the record of that end in place.
  HoldEnd Previous(const std::string& name, LockMode mode = LockMode::kExclusive) {
    const AcquireResult result = Ask(ben_, {{name, mode}});
    EXPECT_EQ(result.kind, kGranted) << name;
    EXPECT_EQ(d_.db().GetLock(name).previous, result.grant.previous);
    EXPECT_EQ(Free(ben_, ben_.last, /*is_unused=*/true), ReleaseOutcome::kReleased);
    EXPECT_EQ(d_.db().GetLock(name).previous, result.grant.previous);
    return result.grant.previous;
  }

  static HoldMarked IsWanted(const Client& client, Sequence acquire) {
    return {client.id, acquire, false};
  }
  static HoldMarked IsRevoked(const Client& client, Sequence acquire) {
    return {client.id, acquire, true};
  }

  Driver d_;
  Client ann_, ben_, cat_;
};

// ---- Wanted

TEST_F(Marks, AHoldIsWantedOnceSomebodyWaitsForIt) {
  const Sequence hold = Watch(ann_, {{"a"}});
  EXPECT_THAT(Wanted(ann_), IsEmpty());
  d_.Queue(ben_, "a");
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(ann_, hold))));
  EXPECT_THAT(Wanted(ann_), ElementsAre(hold));
  d_.Queue(cat_, "a");
  EXPECT_THAT(d_.events(), IsEmpty()) << "its owner knows already";
  d_.Cancel(ben_, ben_.last);
  d_.Cancel(cat_, cat_.last);
  EXPECT_THAT(Wanted(ann_), ElementsAre(hold)) << "a mark stays";
  Free(ann_, hold);
  EXPECT_THAT(Wanted(ann_), IsEmpty());
}

TEST_F(Marks, AHoldIsWantedOnceSomebodyIsRefusedIt) {
  const Sequence hold = Watch(ann_, {{"b"}});
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b", kShared}, {"c"}}).kind, kBusy);
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(ann_, hold))));
  const Sequence first = Watch(cat_, {{"d"}});
  const Sequence second = Watch(cat_, {{"e"}});
  EXPECT_EQ(Ask(ben_, {{"c"}, {"d"}, {"e"}}).kind, kBusy);
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(cat_, first))))
      << "the first name that it cannot take";
  EXPECT_EQ(Ask(ben_, {{"e"}}).kind, kBusy);
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(cat_, second))));
  EXPECT_THAT(Wanted(cat_), ElementsAre(first, second));
  EXPECT_THAT(d_.db().WantedAcquires(cat_.id, 1), ElementsAre(first));
}

TEST_F(Marks, AHoldOfSeveralNamesIsWantedForAnyOfThem) {
  const Sequence hold = Watch(ann_, {{"a"}, {"b"}, {"c"}});
  d_.Acquire(ben_, "b");
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(ann_, hold))));
}

TEST_F(Marks, AGrantSaysThatSomebodyWaitsAlready) {
  const Grant grant = d_.Lock(ann_, "a");
  HoldExtras more;
  more.wants_notice = true;
  EXPECT_EQ(Ask(ben_, {{"a"}}, kWaitForever, more).kind, kQueued);
  EXPECT_EQ(Ask(cat_, {{"a"}}, kWaitForever, more).kind, kQueued);
  d_.Release(ann_, "a", grant.token);
  ASSERT_EQ(d_.events().size(), 1U) << "no event for the mark";
  EXPECT_TRUE(d_.EventsOf<AcquireDone>().at(0).result.grant.is_wanted);
  EXPECT_THAT(Wanted(ben_), ElementsAre(ben_.last));
  Free(ben_, ben_.last);
  EXPECT_FALSE(d_.EventsOf<AcquireDone>().at(0).result.grant.is_wanted) << "nobody waits";
}

TEST_F(Marks, ARequestThatGoesOnToAnotherQueueWantsTheHoldThere) {
  const Sequence a = Watch(ann_, {{"a"}});
  const Sequence b = Watch(ann_, {{"b"}});
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b"}}, kWaitForever).kind, kQueued);
  EXPECT_THAT(Wanted(ann_), ElementsAre(a));
  Free(ann_, a);
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(ann_, b))));
}

TEST_F(Marks, OnlyAHoldThatAsksForItIsWanted) {
  d_.Lock(ann_, "a");
  EXPECT_EQ(Ask(ann_, {{"b", kShared}}).kind, kGranted);
  d_.Queue(ben_, "a");
  d_.Queue(ben_, "b");
  EXPECT_THAT(d_.EventsOf<HoldMarked>(), IsEmpty());
  EXPECT_THAT(Wanted(ann_), IsEmpty());
}

TEST_F(Marks, OnlyHoldsInTheWayAreWanted) {
  const Sequence reads = Watch(ann_, {{"a", kShared}});
  const Sequence intends = Watch(ann_, {{"a", LockMode::kIntentShared}});
  EXPECT_EQ(Ask(ben_, {{"a", kShared}}).kind, kGranted);
  EXPECT_THAT(Wanted(ann_), IsEmpty());
  EXPECT_EQ(Ask(ben_, {{"a", LockMode::kIntentExclusive}}).kind, kBusy);
  EXPECT_THAT(Wanted(ann_), ElementsAre(reads));
  d_.Queue(ben_, "a");
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsWanted(ann_, intends))));
}

TEST_F(Marks, PermitsAreWantedWhenAClaimDoesNotFit) {
  const Claim one{"pool", LockMode::kPermits, 1, 2};
  const Sequence hold = Watch(ann_, {one});
  EXPECT_EQ(Ask(ben_, {one}).kind, kGranted);
  EXPECT_THAT(Wanted(ann_), IsEmpty());
  EXPECT_EQ(Ask(cat_, {one}, kWaitForever).kind, kQueued);
  EXPECT_THAT(Wanted(ann_), ElementsAre(hold));
}

TEST_F(Marks, ManyReadersAreMarkedOverSeveralEntries) {
  d_.ChangeSettings({.cleanup_holds_max = 2});
  for (int i = 0; i < 5; ++i) Watch(ann_, {{"a", kShared}});
  d_.Acquire(ben_, "a");
  EXPECT_EQ(Wanted(ann_).size(), 2U);
  EXPECT_FALSE(d_.db().HasBacklog()) << "a try leaves nothing behind";
  d_.Queue(ben_, "a");
  EXPECT_EQ(Wanted(ann_).size(), 4U);
  EXPECT_TRUE(d_.db().HasBacklog());
  d_.Lock(cat_, "anything");
  EXPECT_EQ(Wanted(ann_).size(), 5U);
  EXPECT_FALSE(d_.db().HasBacklog());
}

TEST_F(Marks, TheOwnerOfADeadOrRevokedHoldIsNotToldThatItIsWanted) {
  Watch(ann_, {{"a"}});
  Unlock("a");
  d_.Acquire(ben_, "a");
  EXPECT_THAT(d_.events(), IsEmpty());
  // The hold has expired, but the entry's budget was too small to clean it up.
  Settings settings;
  settings.cleanup_holds_max = 1;
  d_.ChangeSettings(settings);
  Watch(ann_, {{"b"}});
  d_.At(11'500);
  d_.Acquire(ben_, "b");
  EXPECT_THAT(d_.EventsOf<HoldMarked>(), IsEmpty());
}

// ---- Revoked

TEST_F(Marks, ARevokedHoldIsFreedWhenItsOwnerConfirmsIt) {
  d_.Lock(ann_, "a");
  const Sequence hold = ann_.last;
  const Sequence waits = d_.Queue(ben_, "a");
  d_.At(2'000);
  const UnlockResult revoked = Unlock("a");
  EXPECT_EQ(revoked, (UnlockResult{Unlocked::kRevoked, ClusterTime(d_.DeadlineOf(10'000))}));
  EXPECT_THAT(d_.events(), ElementsAre(Event(IsRevoked(ann_, hold))));
  EXPECT_THAT(Revoked(ann_), ElementsAre(hold));
  EXPECT_TRUE(d_.db().GetLock("a").is_revoked);
  d_.At(3'000);
  EXPECT_EQ(Unlock("a"), revoked) << "asking again changes nothing";
  EXPECT_THAT(d_.events(), IsEmpty());
  EXPECT_EQ(Free(ann_, hold), ReleaseOutcome::kReleased);
  EXPECT_THAT(Revoked(ann_), IsEmpty());
  const AcquireDone granted = d_.EventsOf<AcquireDone>().at(0);
  EXPECT_EQ(granted.acquire, waits);
  EXPECT_EQ(granted.result.grant.previous, HoldEnd::kRevoked);
}

TEST_F(Marks, ARevokedHoldIsFreedAfterATtlAtTheLatest) {
  d_.Lock(ann_, "a");
  const Sequence hold = ann_.last;
  const ClusterTime free_at = Unlock("a").free_at;
  d_.At(9'000);
  d_.KeepAlive(ann_);
  d_.TickAt(free_at.value() - 1);
  EXPECT_TRUE(d_.db().GetLock("a").held);
  d_.TickAt(free_at.value());
  EXPECT_FALSE(d_.db().GetLock("a").held);
  EXPECT_THAT(d_.events(), IsEmpty()) << "its owner was told long ago";
  EXPECT_THAT(Revoked(ann_), ElementsAre(hold)) << "until it has confirmed it";
  EXPECT_EQ(Free(ann_, hold), ReleaseOutcome::kStale);
  EXPECT_THAT(Revoked(ann_), IsEmpty());
  EXPECT_EQ(Previous("a"), HoldEnd::kRevoked);
}

TEST_F(Marks, AMaximumThatComesBeforeStaysTheDeadlineOfARevokedHold) {
  d_.Lock(ann_, "a", 2'000);
  EXPECT_EQ(Unlock("a").free_at, ClusterTime(d_.DeadlineOf(2'000)));
  d_.Lock(ann_, "b", 60'000);
  EXPECT_EQ(Unlock("b").free_at, ClusterTime(d_.DeadlineOf(10'000)));
}

TEST_F(Marks, UnlockNowFreesAtOnceAndTellsTheOwner) {
  d_.Lock(ann_, "a");
  const Sequence hold = ann_.last;
  const Sequence waits = d_.Queue(ben_, "a");
  EXPECT_EQ(Unlock("a", {}, true), (UnlockResult{Unlocked::kFreed, {}}));
  ASSERT_EQ(d_.events().size(), 2U);
  EXPECT_EQ(d_.events()[0], Event(IsRevoked(ann_, hold)));
  EXPECT_EQ(d_.EventsOf<AcquireDone>().at(0).acquire, waits);
  EXPECT_THAT(Revoked(ann_), ElementsAre(hold));
  // A hold that is already revoked can also be freed immediately.
  EXPECT_EQ(Unlock("a").kind, Unlocked::kRevoked);
  EXPECT_EQ(Unlock("a", {}, true).kind, Unlocked::kFreed);
  EXPECT_THAT(d_.events(), IsEmpty());
  EXPECT_THAT(Revoked(ben_), ElementsAre(waits));
}

TEST_F(Marks, UnlockMeansTheHoldWithThisToken) {
  EXPECT_EQ(Unlock("a").kind, Unlocked::kNotHeld);
  const Grant one = Ask(ann_, {{"a", kShared}}).grant;
  EXPECT_EQ(Unlock("a", FencingToken(one.token.value() + 1)).kind, Unlocked::kNotHeld);
  const Grant two = Ask(ben_, {{"a", kShared}}).grant;
  EXPECT_EQ(Unlock("a").kind, Unlocked::kSeveral);
  EXPECT_EQ(Unlock("a", two.token, true).kind, Unlocked::kFreed);
  EXPECT_EQ(d_.db().GetLock("a").token, one.token);
  EXPECT_EQ(Previous("a", kShared), HoldEnd::kReleased) << "it was not exclusive";
}

TEST_F(Marks, AHoldOfSeveralNamesIsRevokedWhole) {
  EXPECT_EQ(Ask(ann_, {{"a"}, {"b"}, {"c"}}).kind, kGranted);
  EXPECT_EQ(Unlock("b").kind, Unlocked::kRevoked);
  for (const char* name : {"a", "b", "c"}) {
    EXPECT_TRUE(d_.db().GetLock(name).is_revoked) << name;
    EXPECT_EQ(Unlock(name).kind, Unlocked::kRevoked) << name;
  }
  EXPECT_EQ(Unlock("a", {}, true).kind, Unlocked::kFreed);
  EXPECT_EQ(d_.db().lock_count(), 0U);
}

TEST_F(Marks, UnlockOpensWhatIsClosed) {
  HoldExtras more;
  more.at_least_ms = 60'000;
  EXPECT_EQ(Ask(ann_, {{"a"}, {"b"}, {"c"}}, 0, more).kind, kGranted);
  Free(ann_, ann_.last);
  ASSERT_EQ(d_.db().GetLock("a").state, HoldState::kClosed);
  const Sequence waits = d_.Queue(ben_, "c");
  EXPECT_EQ(Unlock("a").kind, Unlocked::kFreed);
  EXPECT_EQ(d_.EventsOf<AcquireDone>().at(0).acquire, waits);
  EXPECT_EQ(d_.db().lock_count(), 1U) << "all its names open together";
  EXPECT_THAT(Revoked(ann_), IsEmpty());
}

TEST_F(Marks, ARevokedHoldClosesNothing) {
  HoldExtras more;
  more.at_least_ms = 60'000;
  more.lock_delay_ms = 60'000;
  for (const bool is_now : {false, true}) {
    EXPECT_EQ(Ask(ann_, {{"a"}}, 0, more).kind, kGranted);
    Unlock("a", {}, is_now);
    Free(ann_, ann_.last);
    EXPECT_FALSE(d_.db().GetLock("a").held) << is_now;
  }
}

TEST_F(Marks, UnlockOfAReservedNameEndsTheRequest) {
  d_.Lock(ann_, "b");
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b"}}, kWaitForever).kind, kQueued);
  const FencingToken number =
      d_.db().locks().hold(d_.db().locks()[d_.db().locks().Find("a")].first_hold).token;
  EXPECT_EQ(Unlock("a", number).kind, Unlocked::kNotHeld) << "its number is no token";
  EXPECT_EQ(Unlock("a").kind, Unlocked::kFreed);
  EXPECT_THAT(
      d_.EventsOf<AcquireDone>(),
      ElementsAre(AcquireDone{ben_.id, ben_.last, OutcomeOf(AcquireOutcomeKind::kCancelled)}));
  EXPECT_FALSE(d_.db().GetLock("a").held);
}

TEST_F(Marks, TooManyRevokedHoldsAreRefusedUntilTheirOwnerConfirms) {
  ann_.acknowledged_through = ann_.last;
  for (size_t i = 0; i < kMarkedHoldsMax; ++i) {
    d_.Lock(ann_, "a");
    ann_.acknowledged_through = ann_.last;
    ASSERT_EQ(Unlock("a", {}, true).kind, Unlocked::kFreed);
  }
  d_.Lock(ann_, "a");
  EXPECT_EQ(Unlock("a").kind, Unlocked::kTooMany);
  EXPECT_EQ(Unlock("a", {}, true).kind, Unlocked::kTooMany);
  d_.Do(Reconcile{ann_.NextHead(), Sequence(1), Sequence(1'000), {Sequence(7)}});
  EXPECT_THAT(Revoked(ann_).front(), Sequence(1)) << "not covered";
  EXPECT_THAT(Revoked(ann_).at(1), Sequence(7)) << "it still believes in this one";
  EXPECT_EQ(Revoked(ann_).size(), 2 + kMarkedHoldsMax - 1'000);
  EXPECT_EQ(Unlock("a").kind, Unlocked::kRevoked);
}

TEST_F(Marks, AReleaseByNameAndTokenConfirmsToo) {
  const Grant grant = d_.Lock(ann_, "a");
  Unlock("a");
  EXPECT_EQ(d_.Release(ann_, "a", grant.token), ReleaseOutcome::kReleased);
  EXPECT_THAT(Revoked(ann_), IsEmpty());
}

TEST_F(Marks, NothingOfThisIsPossibleBeforeFeatureLevelTwo) {
  Driver old;
  Client client = old.Open(1'000);
  const Grant grant = old.Lock(client, "a");
  EXPECT_EQ(old.Do(state::Unlock{"a", grant.token, false, "", ""}).refusal, Refusal::kInvalid);
  EXPECT_EQ(old.Do(state::EndSession{client.id, false, "", ""}).refusal, Refusal::kInvalid);
  old.TickAt(2'000);
  EXPECT_FALSE(old.db().GetLock("a").held);
  EXPECT_EQ(old.db().GetLock("a").previous, HoldEnd::kReleased);
  EXPECT_TRUE(old.db().hold_ends().empty());
}

// ---- Sessions that an operator ends

TEST_F(Marks, ARevokedSessionIsNotRenewedAnyMore) {
  d_.Lock(ann_, "a");
  const ClusterTime end = ClusterTime(d_.DeadlineOf(10'000));
  d_.At(2'000);
  EXPECT_EQ(EndSession(ann_), (EndSessionResult{EndSessionResult::Kind::kRevoked, end}));
  EXPECT_EQ(EndSession(ann_), (EndSessionResult{EndSessionResult::Kind::kRevoked, end}));
  EXPECT_EQ(d_.KeepAlive(ann_), Refusal::kSessionEnded);
  EXPECT_EQ(d_.Attach(ann_).refusal, Refusal::kSessionEnded);
  EXPECT_EQ(d_.Do(TakeOverSession{ann_.id, ann_.nonce, Driver::NonceOf(99)}).refusal,
            Refusal::kSessionEnded);
  EXPECT_EQ(d_.Do(OpenSession{ann_.nonce, 10'000, 0, ""}).refusal, Refusal::kSessionEnded);
  d_.Lock(ann_, "b");  // other requests still work
  d_.TickAt(end.value());
  EXPECT_THAT(d_.events(), ElementsAre(Event(SessionEnded{ann_.id, SessionEndReason::kRevoked})));
  EXPECT_EQ(Previous("a"), HoldEnd::kRevoked);
  EXPECT_EQ(d_.Do(OpenSession{ann_.nonce, 10'000, 0, ""}).refusal, Refusal::kNone);
}

TEST_F(Marks, ASessionIsEndedNow) {
  d_.Lock(ann_, "a");
  EXPECT_EQ(EndSession(ann_, true).kind, EndSessionResult::Kind::kEnded);
  EXPECT_THAT(d_.events(), ElementsAre(Event(SessionEnded{ann_.id, SessionEndReason::kRevoked})));
  EXPECT_EQ(EndSession(ann_, true).kind, EndSessionResult::Kind::kNoSuchSession);
  Client unknown;
  unknown.id = SessionId(999);
  EXPECT_EQ(EndSession(unknown).kind, EndSessionResult::Kind::kNoSuchSession);
  EXPECT_EQ(Previous("a"), HoldEnd::kRevoked);
}

TEST_F(Marks, TheOwnerOfARevokedSessionCanStillReleaseItsHolds) {
  const Sequence a = (d_.Lock(ann_, "a"), ann_.last);
  d_.Lock(ann_, "b");
  EndSession(ann_);
  Free(ann_, a);
  EXPECT_EQ(Previous("a"), HoldEnd::kReleased);
  d_.Close(ann_);
  EXPECT_EQ(Previous("b"), HoldEnd::kReleased);
}

// ---- How the previous hold ended

TEST_F(Marks, TheNextOwnersLearnHowTheLastOneEnded) {
  const auto hold = [&](const char* name) {
    Client gone = d_.Open(1'000, 3'000);
    d_.Lock(gone, name);
    return gone;
  };
  const Client disconnected = hold("disconnected");
  d_.At(1'500);
  d_.Do(Disconnect{disconnected.id, disconnected.epoch});
  EXPECT_EQ(d_.KeepAlive(disconnected), Refusal::kNone);
  hold("expired");
  d_.Close(hold("closed"));
  d_.Lock(ann_, "max hold", 1'000);
  d_.Release(ann_, "released", d_.Lock(ann_, "released").token);
  for (int64_t now = 2'000; now <= 5'000; now += 500) {
    d_.At(now);
    d_.KeepAlive(disconnected);
  }
  EXPECT_EQ(Previous("disconnected"), HoldEnd::kDisconnected);
  EXPECT_EQ(Previous("expired"), HoldEnd::kExpired);
  EXPECT_EQ(Previous("closed"), HoldEnd::kReleased);
  EXPECT_EQ(Previous("max hold"), HoldEnd::kMaxHold);
  EXPECT_EQ(Previous("released"), HoldEnd::kReleased);
  EXPECT_EQ(Previous("expired", kShared), HoldEnd::kExpired) << "readers want to know too";
}

TEST_F(Marks, AnEndIsForgottenWhenWhoWasToldReleases) {
  d_.Lock(ann_, "a", 1'000);
  d_.At(3'000);
  EXPECT_EQ(Previous("a"), HoldEnd::kMaxHold) << "which is given back unused";
  EXPECT_EQ(Ask(ben_, {{"a", kShared}}).kind, kGranted);
  Free(ben_, ben_.last);
  EXPECT_EQ(Previous("a"), HoldEnd::kMaxHold) << "readers mend nothing";
  const Grant told = d_.Lock(ben_, "a");
  EXPECT_EQ(d_.Cancel(ben_, ben_.last).acquire.grant, told);
  d_.Release(ben_, "a", told.token);
  EXPECT_EQ(Previous("a"), HoldEnd::kReleased);
}

TEST_F(Marks, OfSeveralNamesTheLastEndCounts) {
  d_.Lock(ann_, "b", 1'000);
  d_.TickAt(3'000);
  Unlock("a", d_.Lock(ann_, "a").token, true);
  EXPECT_EQ(Ask(ben_, {{"a"}, {"b"}, {"c"}}).grant.previous, HoldEnd::kRevoked);
  Free(ben_, ben_.last, /*is_unused=*/true);
  EXPECT_EQ(Ask(ben_, {{"b"}, {"c"}}).grant.previous, HoldEnd::kMaxHold);
}

constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kMonthMs = 31 * 24 * kHourMs;

class HoldEndMemory : public Marks {
 protected:
  // Loses a hold of "a" at 5 s.
  void LoseHoldAtLevel(uint32_t level) {
    d_.Do(SetFeatureLevel{level});
    d_.Lock(ann_, "a", 1'000);
    d_.TickAt(5'000);
  }
  HoldEnd PreviousAfter(int64_t ms) {
    d_.TickAt(5'000 + ms);
    ben_ = d_.Open(20'000);
    return Previous("a");
  }
};

TEST_F(HoldEndMemory, LastsAnHourBelowLevelFive) {
  LoseHoldAtLevel(4);
  EXPECT_EQ(PreviousAfter(kHourMs - 1), HoldEnd::kMaxHold);
  EXPECT_EQ(PreviousAfter(kHourMs), HoldEnd::kReleased);
  EXPECT_TRUE(d_.db().hold_ends().empty());
}

TEST_F(HoldEndMemory, LastsAMonthAtLevelFive) {
  LoseHoldAtLevel(5);
  EXPECT_EQ(PreviousAfter(kHourMs), HoldEnd::kMaxHold);
  EXPECT_EQ(PreviousAfter(kMonthMs - 1), HoldEnd::kMaxHold);
  const auto loaded = LoadSnapshot(WriteSnapshot(d_.db()));
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ((*loaded)->GetLock("a").previous, HoldEnd::kMaxHold);
  EXPECT_EQ(PreviousAfter(kMonthMs), HoldEnd::kReleased);
  EXPECT_TRUE(d_.db().hold_ends().empty());
}

TEST_F(HoldEndMemory, ARaiseProlongsWhatIsStillKnown) {
  LoseHoldAtLevel(4);
  d_.TickAt(5'000 + kHourMs - 1);
  d_.Do(SetFeatureLevel{5});
  EXPECT_EQ(PreviousAfter(kMonthMs - 1), HoldEnd::kMaxHold);
}

}  // namespace
}  // namespace lockd::state
