// Tests of converting a hold to another mode. In this example, Ann's conversion to X waits for Ben,
// but is ahead of Cat:
//
//   holds             queue
//   [ann S] [ben S]   (ann: X)  [cat X]

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr auto kExclusive = LockMode::kExclusive;
constexpr auto kUpdate = LockMode::kUpdate;
constexpr auto kNoHold = AcquireOutcomeKind::kNoHold;

class Conversions : public ::testing::Test {
 protected:
  Conversions() {
    d_.Do(SetFeatureLevel{2});
    for (Client* client : {&ann_, &ben_, &cat_}) *client = d_.Open(10'000);
  }

  static state::Acquire Request(Client& client, Sequence converts, LockMode mode,
                                int64_t wait_ms = 0, const std::string& name = "a") {
    state::Acquire acquire = Driver::AcquireCommand(client.NextHead(), name, wait_ms);
    acquire.spec.mode = mode;
    acquire.spec.more.Set(HoldExtras{.converts = converts});
    return acquire;
  }
  AcquireResult Convert(Client& client, Sequence converts, LockMode mode, int64_t wait_ms = 0) {
    return Driver::AcquireOf(d_.Do(Request(client, converts, mode, wait_ms)));
  }
  // Acquires "a". Afterwards, `client.last` is the acquire id of the hold.
  Grant Hold(Client& client, LockMode mode) {
    const AcquireResult result = d_.Ask(client, {{"a", mode}});
    EXPECT_EQ(result.kind, kGranted);
    return result.grant;
  }
  ReleaseOutcome Free(Client& client, Sequence acquire) {
    const CommandResult result =
        d_.Do(state::Release{client.NextHead(), "", FencingToken(0), acquire, false});
    return std::get<ReleaseResult>(result.value).outcome;
  }
  // Returns the outcomes that the last entry gave to waiting requests.
  [[nodiscard]] std::vector<std::pair<SessionId, AcquireOutcomeKind>> Outcomes() const {
    std::vector<std::pair<SessionId, AcquireOutcomeKind>> outcomes;
    for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) {
      outcomes.emplace_back(done.session, done.result.kind);
    }
    return outcomes;
  }
  // Ann and Ben read, and Ann waits to write. Returns her two acquires.
  std::pair<Sequence, Sequence> LetAnnWait(int64_t wait_ms = kWaitForever) {
    Hold(ann_, kShared);
    const Sequence read = ann_.last;
    Hold(ben_, kShared);
    EXPECT_EQ(Convert(ann_, read, kExclusive, wait_ms).kind, kQueued);
    return {read, ann_.last};
  }

  Driver d_;
  Client ann_, ben_, cat_;
};

// ---- Immediate outcomes

TEST_F(Conversions, OfWhatIsNotHeldFail) {
  Hold(ann_, kShared);
  const Sequence read = ann_.last;
  EXPECT_EQ(Convert(ben_, read, kShared).kind, kNoHold) << "of another session";
  EXPECT_EQ(Convert(ann_, read + 50, kShared).kind, kNoHold);
  EXPECT_EQ(Driver::AcquireOf(d_.Do(Request(ann_, read, kShared, 0, "b"))).kind, kNoHold)
      << "it is a hold of another name";
  d_.Ask(ann_, {{"b"}, {"c"}});
  EXPECT_EQ(Driver::AcquireOf(d_.Do(Request(ann_, ann_.last, kShared, 0, "c"))).kind, kNoHold)
      << "it has several names";
  d_.Ask(ann_, {{"pool", kPermits, 1, 2}});
  EXPECT_EQ(Driver::AcquireOf(d_.Do(Request(ann_, ann_.last, kShared, 0, "pool"))).kind, kNoHold);
  d_.Acquire(ann_, "a", kWaitForever);
  EXPECT_EQ(Convert(ann_, ann_.last, kShared).kind, kNoHold) << "it waits itself";
}

TEST_F(Conversions, OfADeadHoldFail) {
  Settings settings;
  settings.cleanup_holds_max = 1;
  d_.ChangeSettings(settings);
  d_.Lock(ann_, "b", 1'000);
  d_.Lock(ann_, "a", 1'000);
  const Sequence acquire = ann_.last;
  d_.At(d_.DeadlineOf(1'000));
  EXPECT_EQ(Convert(ann_, acquire, kShared).kind, kNoHold) << "it is due, and not cleaned up yet";
  EXPECT_TRUE(d_.db().GetLock("a").held);
}

TEST_F(Conversions, DownKeepTheTokenAndLetOthersIn) {
  const Grant written = Hold(ann_, kExclusive);
  const Sequence write = ann_.last;
  d_.Ask(ben_, {{"a", kShared}}, kWaitForever);
  d_.Ask(cat_, {{"a"}}, kWaitForever);
  const AcquireResult read = Convert(ann_, write, kShared);
  EXPECT_EQ(read.kind, kGranted);
  EXPECT_EQ(read.grant.token, written.token);
  EXPECT_EQ(read.grant.mode, kShared);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ben_.id, kGranted)));
  EXPECT_EQ(Free(ann_, write), ReleaseOutcome::kStale) << "it goes by the other acquire";
  EXPECT_EQ(Free(ann_, write + 1), ReleaseOutcome::kReleased);
}

TEST_F(Conversions, UpDrawATokenAndPassWhoWaits) {
  const Grant read = Hold(ann_, kShared);
  const Sequence acquire = ann_.last;
  d_.Ask(cat_, {{"a"}}, kWaitForever);
  d_.At(700);
  const AcquireResult written = Convert(ann_, acquire, kExclusive);
  EXPECT_EQ(written.kind, kGranted);
  EXPECT_GT(written.grant.token, read.token);
  EXPECT_EQ(written.grant.fence_floor, read.token);
  EXPECT_EQ(written.grant.granted_at, read.granted_at) << "the hold is the same one";
  EXPECT_EQ(d_.Release(ann_, "a", read.token), ReleaseOutcome::kStale);
  EXPECT_EQ(d_.Release(ann_, "a", written.grant.token), ReleaseOutcome::kReleased);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(cat_.id, kGranted)));
}

TEST_F(Conversions, ThatAreTriedAreBusyAndKeepWhatTheyHave) {
  const Grant read = Hold(ann_, kShared);
  const Sequence acquire = ann_.last;
  Hold(ben_, kShared);
  EXPECT_EQ(Convert(ann_, acquire, kExclusive).kind, kBusy);
  EXPECT_EQ(d_.db().GetLock("a").token, read.token);
  EXPECT_EQ(Free(ann_, acquire), ReleaseOutcome::kReleased);
}

TEST_F(Conversions, TwoThatWaitForEachOtherAreRefused) {
  LetAnnWait();
  const Sequence bens = ben_.last;
  EXPECT_EQ(Convert(ben_, bens, kExclusive).kind, kBusy);
  EXPECT_EQ(Convert(ben_, bens, kExclusive, kWaitForever).kind, AcquireOutcomeKind::kDeadlock);
  EXPECT_EQ(Free(ben_, bens), ReleaseOutcome::kReleased);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kGranted)));
}

TEST_F(Conversions, WaitWithinTheLimitsOnWaitersOnly) {
  const Sequence write = LetAnnWait().second;
  EXPECT_EQ(d_.db().waiter_count(), 1U);
  Settings settings;
  settings.locks_max = 1;
  d_.ChangeSettings(settings);
  Free(ben_, ben_.last);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kGranted)));
  EXPECT_EQ(Convert(ann_, write, kShared).kind, kGranted);
  settings.locks_max = 2;
  settings.waiters_max = 1;  // her first outcome is still kept
  d_.ChangeSettings(settings);
  Hold(ben_, kShared);
  const AcquireResult refused = Convert(ann_, ann_.last, kExclusive, kWaitForever);
  EXPECT_EQ(refused.kind, AcquireOutcomeKind::kLimit);
  EXPECT_EQ(refused.limit, LimitKind::kWaitersMax);
}

// ---- While a conversion waits

TEST_F(Conversions, StandBeforeAllWhoWait) {
  Hold(ann_, kShared);
  const Sequence read = ann_.last;
  Hold(ben_, kShared);
  d_.Ask(cat_, {{"a"}}, kWaitForever);
  d_.At(100);
  const AcquireResult queued = Convert(ann_, read, kExclusive, kWaitForever);
  EXPECT_EQ(queued.kind, kQueued);
  EXPECT_EQ(queued.waiters_before, 0U);
  d_.TickAt(150);
  const std::vector<WaiterView> queue = d_.db().GetQueue("a", 10);
  ASSERT_THAT(queue, SizeIs(2));
  EXPECT_TRUE(queue[0].is_convert);
  EXPECT_EQ(queue[0].session, ann_.id);
  EXPECT_EQ(queue[0].waiting_ms, 50);
  EXPECT_FALSE(queue[1].is_convert);
  EXPECT_THAT(d_.db().GetQueue("a", 1), SizeIs(1));
  EXPECT_EQ(d_.db().GetLock("a").waiters, 2U);
  Free(ben_, ben_.last);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kGranted)));
}

TEST_F(Conversions, KeepOutOnlyThoseWhoConflictWithThem) {
  Hold(ann_, kShared);
  const Sequence read = ann_.last;
  Hold(ben_, kUpdate);
  EXPECT_EQ(Convert(ann_, read, kUpdate, kWaitForever).kind, kQueued);
  EXPECT_EQ(d_.Ask(cat_, {{"a", kShared}}).kind, kGranted);
  Free(ben_, ben_.last);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kGranted)));
}

TEST_F(Conversions, TimeOutAndAreCancelledAsAnyRequest) {
  const auto [read, write] = LetAnnWait(500);
  EXPECT_EQ(d_.Ask(cat_, {{"a", kShared}}, kWaitForever).kind, kQueued) << "behind her";
  d_.TickAt(500);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kTimedOut), std::pair(cat_.id, kGranted)));
  EXPECT_EQ(Convert(ann_, read, kExclusive, kWaitForever).kind, kQueued) << "she still reads";
  EXPECT_EQ(d_.Cancel(ann_, ann_.last).outcome, CancelOutcome::kCancelled);
  EXPECT_EQ(d_.Cancel(ann_, write).acquire.kind, kTimedOut);
  EXPECT_EQ(Free(ann_, read), ReleaseOutcome::kReleased);
}

TEST_F(Conversions, EndWithTheirHold) {
  const Sequence read = LetAnnWait().first;
  d_.Ask(cat_, {{"a", kShared}}, kWaitForever);
  Free(ann_, read);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kNoHold), std::pair(cat_.id, kGranted)));
}

TEST_F(Conversions, EndWhenTheirHoldIsConvertedByAnother) {
  const Sequence read = LetAnnWait().first;
  EXPECT_EQ(Convert(ann_, read, LockMode::kIntentShared).kind, kGranted);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kNoHold)));
}

TEST_F(Conversions, EndWhenTheirHoldIsRevoked) {
  const Sequence read = LetAnnWait().first;
  d_.Do(Unlock{"a", d_.db().GetLock("a").token, false, "", ""});
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kNoHold)));
  EXPECT_EQ(Convert(ann_, read, kShared).kind, kNoHold);
}

// Two holds reach `max_hold_ms` together, and the end of the first unblocks the other's conversion.
TEST_F(Conversions, EndWithADeadHold) {
  for (Client* client : {&ben_, &ann_}) {
    state::Acquire read = Driver::AcquireCommand(client->NextHead(), "a", 0, 1'000);
    read.spec.mode = kShared;
    d_.Do(read);
  }
  EXPECT_EQ(Convert(ann_, ann_.last, kExclusive, kWaitForever).kind, kQueued);
  d_.TickAt(ServerDurationMs(1'000));
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kNoHold)));
  EXPECT_FALSE(d_.db().GetLock("a").held);
}

TEST_F(Conversions, CarryTheMarkThatSomebodyWaits) {
  state::Acquire cached = Driver::AcquireCommand(ann_.NextHead(), "a");
  cached.spec.more.Set(HoldExtras{.wants_notice = true});
  d_.Do(cached);
  EXPECT_FALSE(Convert(ann_, ann_.last, kShared).grant.is_wanted);
  d_.Ask(ben_, {{"a"}}, kWaitForever);
  EXPECT_EQ(d_.EventsOf<HoldMarked>().size(), 1U);
  EXPECT_TRUE(Convert(ann_, ann_.last, kExclusive).grant.is_wanted);
  EXPECT_THAT(d_.EventsOf<HoldMarked>(), IsEmpty()) << "the grant has said it";
  EXPECT_THAT(d_.db().WantedAcquires(ann_.id, 10), ElementsAre(ann_.last));
  Convert(ann_, ann_.last, kExclusive);
  EXPECT_THAT(d_.db().WantedAcquires(ann_.id, 10), ElementsAre(ann_.last));
}

TEST_F(Conversions, EndWithTheirSessionWithoutAWord) {
  LetAnnWait();
  d_.Ask(cat_, {{"a"}}, kWaitForever);
  d_.Close(ann_);
  EXPECT_THAT(Outcomes(), IsEmpty());
  Free(ben_, ben_.last);
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(cat_.id, kGranted)));
}

TEST_F(Conversions, AreReconciledWithWhatTheClientKnows) {
  const auto [read, write] = LetAnnWait();
  const auto reconcile = [&](std::vector<Sequence> live) {
    const Sequence through = ann_.last;
    return std::get<ReconcileResult>(
        d_.Do(Reconcile{ann_.NextHead(), Sequence(0), through, std::move(live)}).value);
  };
  EXPECT_EQ(reconcile({read, write}), (ReconcileResult{0, 0}));
  EXPECT_EQ(reconcile({read}), (ReconcileResult{1, 0}));
  EXPECT_EQ(Convert(ann_, read, kExclusive, kWaitForever).kind, kQueued);
  EXPECT_EQ(reconcile({ann_.last}), (ReconcileResult{0, 1}));
  EXPECT_THAT(Outcomes(), ElementsAre(std::pair(ann_.id, kNoHold)));
}

TEST_F(Conversions, AreRepeatedOnce) {
  Hold(ann_, kShared);
  const state::Acquire request = Request(ann_, ann_.last, kExclusive);
  const AcquireResult first = Driver::AcquireOf(d_.Do(request));
  EXPECT_EQ(first.kind, kGranted);
  EXPECT_EQ(Driver::AcquireOf(d_.Do(request)), first);
}

TEST_F(Conversions, KeepTheMaximumAndThePlaceAmongTheHolds) {
  state::Acquire reading = Driver::AcquireCommand(ann_.NextHead(), "a", 0, 2'000);
  reading.spec.mode = kShared;
  const AcquireResult read = Driver::AcquireOf(d_.Do(reading));
  const Grant bens = Hold(ben_, LockMode::kIntentShared);
  d_.At(500);
  const AcquireResult updating = Convert(ann_, ann_.last, kUpdate);
  EXPECT_GT(updating.grant.token, bens.token);
  EXPECT_EQ(updating.grant.fence_floor, read.grant.token);
  EXPECT_EQ(updating.grant.hold_deadline, read.grant.hold_deadline);
  EXPECT_EQ(d_.db().GetLock("a").session, ann_.id) << "still the oldest hold";
  EXPECT_EQ(Hold(cat_, LockMode::kIntentShared).fence_floor, read.grant.token);
  d_.TickAt(ServerDurationMs(2'000));
  const auto expired = d_.EventsOf<HoldExpired>();
  ASSERT_THAT(expired, SizeIs(1));
  EXPECT_EQ(expired[0].token, updating.grant.token);
}

// ---- Pairs of modes

constexpr std::array kModesInOrder = {
    LockMode::kIntentShared, LockMode::kIntentExclusive,       LockMode::kShared,
    LockMode::kUpdate,       LockMode::kSharedIntentExclusive, LockMode::kExclusive};

TEST(ConvertedModes, KeepTheirTokenDownwardsInAllPairs) {
  // Rows are the old mode and columns the new one: IS, IX, S, U, SIX, X. "d" marks a downgrade.
  const std::array<std::string, 6> table = {"d-----", "dd----", "d-d---",
                                            "d-dd--", "ddddd-", "dddddd"};
  for (size_t from = 0; from < table.size(); ++from) {
    for (size_t to = 0; to < table.size(); ++to) {
      for (size_t other = 0; other <= table.size(); ++other) {
        const bool is_alone = other == table.size();
        const auto fits_beside = [&](size_t mode) {
          return is_alone || AreCompatible(kModesInOrder[other], kModesInOrder[mode]);
        };
        if (!fits_beside(from)) continue;
        SCOPED_TRACE(absl::StrCat(from, " to ", to, " beside ", other));
        Driver d;
        d.Do(SetFeatureLevel{2});
        Client ann = d.Open();
        Client ben = d.Open();
        const Grant before = d.Ask(ann, {{"a", kModesInOrder[from]}}).grant;
        if (!is_alone) {
          ASSERT_EQ(d.Ask(ben, {{"a", kModesInOrder[other]}}).kind, kGranted);
        }
        Acquire convert = Driver::AcquireCommand(ann.NextHead(), "a");
        convert.spec.mode = kModesInOrder[to];
        convert.spec.more.Set(HoldExtras{.converts = ann.last - 1});
        const AcquireResult after = Driver::AcquireOf(d.Do(convert));
        const bool is_down = table[from][to] == 'd';
        EXPECT_EQ(after.kind, fits_beside(to) ? kGranted : kBusy);
        if (!fits_beside(to)) {
          EXPECT_FALSE(is_down);
          continue;
        }
        EXPECT_EQ(after.grant.token == before.token, is_down);
      }
    }
  }
}

// Clients that acquire, convert and release at random. After each entry, the driver checks that the
// holds are compatible and that no grantable waiter is left waiting.
class Converters {
 public:
  explicit Converters(uint64_t seed) : random_(seed) {
    Settings settings;
    settings.cleanup_holds_max = random_.Between(1, 3);
    d_.ChangeSettings(settings);
    d_.Do(SetFeatureLevel{2});
    for (int i = 0; i < 5; ++i) clients_.emplace_back().client = d_.Open(1'000'000);
  }

  void Step() {
    One& one = clients_[random_.Below(clients_.size())];
    const LockMode mode = kModesInOrder[random_.Below(kModesInOrder.size())];
    const int64_t wait_ms = random_.Chance(1, 4) ? 0 : kWaitForever;
    Acquire acquire =
        Driver::AcquireCommand(one.client.NextHead(), absl::StrCat(random_.Below(2)), wait_ms);
    acquire.spec.mode = mode;
    if (one.holds.empty() || random_.Chance(1, 5)) {
      if (one.holds.size() + one.waits.size() > 3) return GiveBack(one);
    } else if (random_.Chance(1, 3)) {
      return GiveBack(one);
    } else {
      const auto hold = std::next(one.holds.begin(),
                                  static_cast<std::ptrdiff_t>(random_.Below(one.holds.size())));
      acquire.name = hold->second;
      acquire.spec.more.Set(HoldExtras{.converts = hold->first});
    }
    one.waits[one.client.last] = acquire;
    const AcquireResult result = Driver::AcquireOf(d_.Do(acquire));
    if (result.kind != kQueued) OnOutcome(one, one.client.last, result);
    Collect();
  }
  // Releases all holds without making new requests.
  void Finish() {
    for (int round = 0; round < 1'000 && d_.db().lock_count() > 0; ++round) {
      for (One& one : clients_) GiveBack(one);
    }
    EXPECT_EQ(d_.db().lock_count(), 0U);
    EXPECT_EQ(d_.db().waiter_count(), 0U);
  }
  // Checks that a snapshot, whose writing overlaps several steps, reproduces the state.
  void CheckSnapshot() {
    LockDatabase& db = d_.db();
    const Digest digest = db.digest();
    const std::string whole = WriteSnapshot(db);
    db.BeginSnapshot();
    std::string content;
    std::string chunk;
    bool is_last = false;
    for (int step = 0; step < 15 && !is_last; ++step) {
      is_last = db.NextSnapshotPiece(300, &chunk);
      content += chunk;
      Step();
    }
    if (!is_last) content += FinishSnapshot(db);
    EXPECT_EQ(content, whole);
    const auto loaded = LoadSnapshot(content);
    ASSERT_TRUE(loaded.ok()) << loaded.status();
    (*loaded)->CheckInvariants();
    EXPECT_EQ((*loaded)->digest(), digest);
    EXPECT_EQ(WriteSnapshot(**loaded), whole);
  }

  [[nodiscard]] uint64_t converted_after_waiting() const { return converted_after_waiting_; }

 private:
  struct One {
    Client client;
    std::map<Sequence, std::string> holds;
    std::map<Sequence, Acquire> waits;
  };

  void GiveBack(One& one) {
    if (one.holds.empty()) return;
    const auto hold = one.holds.begin();
    d_.Do(Release{one.client.NextHead(), "", FencingToken(0), hold->first, false});
    one.holds.erase(hold);
    Collect();
  }
  void OnOutcome(One& one, Sequence id, const AcquireResult& result) {
    const Acquire acquire = one.waits.at(id);
    one.waits.erase(id);
    if (result.kind != kGranted) return;
    one.holds.erase(acquire.spec.more->converts);
    one.holds[id] = acquire.name;
    EXPECT_LE(result.grant.fence_floor, result.grant.token);
  }
  void Collect() {
    for (;;) {
      for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) {
        for (One& one : clients_) {
          if (one.client.id != done.session) continue;
          const bool converts = !one.waits.at(done.acquire).spec.more->converts.is_zero();
          if (converts && done.result.kind == kGranted) ++converted_after_waiting_;
          OnOutcome(one, done.acquire, done.result);
          one.client.acknowledged.push_back(done.acquire);
        }
      }
      if (!d_.db().HasBacklog()) break;
      d_.Tick();
    }
    for (One& one : clients_) one.client.acknowledged_through = one.client.last;
  }

  Random random_;
  Driver d_;
  std::vector<One> clients_;
  uint64_t converted_after_waiting_ = 0;
};

TEST(RandomConversions, NeverLeaveTwoHoldsThatExcludeEachOther) {
  uint64_t waited = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    Converters converters(seed);
    for (int step = 0; step < 300; ++step) {
      converters.Step();
      if (step % 50 == 49) converters.CheckSnapshot();
    }
    converters.Finish();
    waited += converters.converted_after_waiting();
  }
  EXPECT_GT(waited, 60U) << "nobody had to wait for another mode";
}

}  // namespace
}  // namespace lockd::state
