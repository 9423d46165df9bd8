// Every invariant of the lock database trips: a healthy database is broken by hand, in one place,
// and exactly that rule is named.
#include "server/state/invariants/invariants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/server/state/corruptor.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

// A database with something of everything:
//
//   alpha   held by Ann for at most 60 s; Ben waits for at most 30 s, Cat without limit
//   beta    held by Cat, who waited for it: her outcome is kept
//   Dan     has ended and is remembered for what he asked
//   delta   read by Ann and Cat; Cat waits to write
//   gamma   read by Eve, twice; a third one could be served, and is left to the next entry
//   zeta    held by Ann, who knows that Ben was refused it, and revoked
//   eta     its last hold was ended by an operator
//   theta   so was this one's
class State {
 public:
  State() {
    const std::vector<Member> members{{NodeId(1), "n1:7421", "n1:7420", Incarnation(11)},
                                      {NodeId(2), "n2:7421", "n2:7420", Incarnation(12)}};
    driver_.Do(Bootstrap{ClusterId(5), kFeatureLevelMax, Settings{}, members});
    driver_.At(1'000);
    ann_ = driver_.Open(100'000);
    ben_ = driver_.Open(100'000, 5'000);
    cat_ = driver_.Open(100'000);
    dan_ = driver_.Open(100'000);
    driver_.Lock(ann_, "alpha", 60'000);
    driver_.Queue(ben_, "alpha", 30'000);
    driver_.Queue(cat_, "alpha");
    const Grant grant = driver_.Lock(ben_, "beta");
    cats_beta_ = driver_.Queue(cat_, "beta");
    driver_.Release(ben_, "beta", grant.token);
    driver_.Acquire(dan_, "alpha");
    driver_.Close(dan_);
    driver_.TickAt(2'000);
    driver_.Ask(ann_, {{"delta", LockMode::kShared}});
    driver_.Ask(cat_, {{"delta", LockMode::kShared}});
    Acquire write = Driver::AcquireCommand(cat_.NextHead(), "delta", kWaitForever);
    write.spec.more.Set(HoldExtras{.converts = cat_.last - 1});
    driver_.Do(write);
    Acquire zeta = Driver::AcquireCommand(ann_.NextHead(), "zeta");
    HoldExtras more;
    more.wants_notice = true;
    zeta.spec.more = more;
    driver_.Do(zeta);
    anns_zeta_ = ann_.last;
    driver_.Acquire(ben_, "zeta");
    driver_.Do(Unlock{"zeta", FencingToken(0), false, "", ""});
    for (const char* name : {"eta", "theta"}) {
      driver_.Lock(ben_, name);
      driver_.Do(Unlock{name, FencingToken(0), true, "", ""});
    }

    Settings settings;
    settings.cleanup_holds_max = 1;
    driver_.ChangeSettings(settings);
    const Grant gamma = driver_.Lock(ann_, "gamma");
    Client eve = driver_.Open(100'000);
    for (int reader = 0; reader < 3; ++reader) {
      Acquire shared = Driver::AcquireCommand(eve.NextHead(), "gamma", kWaitForever);
      shared.spec.mode = LockMode::kShared;
      driver_.Do(shared);
    }
    driver_.Release(ann_, "gamma", gamma.token);
  }

  LockDatabase& db() { return driver_.db(); }
  Driver& driver() { return driver_; }
  SessionId ann() const { return ann_.id; }
  SessionId ben() const { return ben_.id; }
  SessionId cat() const { return cat_.id; }
  SessionId dan() const { return dan_.id; }
  Sequence cats_beta() const { return cats_beta_; }
  Sequence anns_zeta() const { return anns_zeta_; }

 private:
  Driver driver_;
  Client ann_;
  Client ben_;
  Client cat_;
  Client dan_;
  Sequence cats_beta_;
  Sequence anns_zeta_;
};

struct Case {
  const char* name;
  std::function<void(LockDatabaseCorruptor&, const State&)> corrupt;
};

const std::vector<Case>& Cases() {
  using C = LockDatabaseCorruptor;
  using S = const State;
  static const auto* const cases = new std::vector<Case>{
      // -- structure --
      {"BetweenCommands", [](C& c, S&) { c.freed().push_back(LockSlot(0)); }},
      {"DeadlinesInOrder", [](C& c, S&) { c.SwapFirstDeadlines(); }},
      {"SessionIndexAgrees", [](C& c, S& s) { c.by_id().Erase(s.ann()); }},
      {"SessionIndexAgrees", [](C& c, S&) { c.by_id().Insert(SessionId(99), SessionSlot(0)); }},
      {"NonceIndexAgrees", [](C& c, S& s) { c.by_nonce().Erase(c.session(s.ann()).nonce); }},
      {"NonceIndexAgrees",
       [](C& c, S& s) {
         c.by_nonce().Insert(c.session(s.dan()).nonce, c.db.sessions().Find(s.dan()));
       }},
      {"NonceIndexAgrees", [](C& c, S&) { c.by_nonce().Insert(Nonce{}, SessionSlot(0)); }},
      {"NameIndexAgrees", [](C& c, S&) { c.EraseName("alpha"); }},
      {"HoldsLinked", [](C& c, S&) { c.hold("beta").previous = kNoRecord; }},
      {"HoldsLinked", [](C& c, S&) { c.hold("beta").lock = c.lock_id("alpha"); }},
      {"HoldsLinked", [](C& c, S&) { c.lock("beta").first_hold = kNoRecord; }},
      {"HoldsLinked", [](C& c, S&) { (void)c.AllocateHold(); }},
      {"HoldsInOrder", [](C& c, S&) { std::swap(c.AddHold("beta").token, c.hold("beta").token); }},
      {"ListIndexesAgree",
       [](C& c, S&) { c.lock_folders().Add(c.lock_id("beta").index(), FolderKey("other/")); }},
      {"ListIndexesAgree",
       [](C& c, S&) { c.hold_folders().Add(c.hold_id("beta").index(), FolderKey("other/")); }},
      {"QueueLinked", [](C& c, S&) { c.waiter("alpha", 1).previous = kNoRecord; }},
      {"QueueLinked", [](C& c, S&) { c.waiter("alpha", 1).lock = c.lock_id("beta"); }},
      {"QueueLinked",
       [](C& c, S&) { c.waiter("alpha", 0).previous = c.waiter_id("alpha", 0); }},
      {"QueueLinked", [](C& c, S&) { ++c.lock("alpha").waiter_count; }},
      {"WaiterInOneQueue", [](C& c, S&) { (void)c.AllocateWaiter(); }},
      {"QueueInOrder",
       [](C& c, S&) { std::swap(c.waiter("alpha", 0).position, c.waiter("alpha", 1).position); }},
      // -- locks and sessions --
      {"FreeLockHasNoQueue", [](C& c, S&) { c.RemoveHold("alpha"); }},
      {"HoldsCompatible", [](C& c, S&) { c.hold("beta").spec.mode = LockMode{99}; }},
      {"HoldsCompatible", [](C& c, S&) { c.AddHold("beta"); }},
      {"OwnerKnowsHold", [](C& c, S& s) { c.hold("beta").session = s.ann(); }},
      {"OwnerKnowsHold", [](C& c, S&) { c.hold("beta").session_slot = kNoRecord; }},
      {"OwnerKnowsHold", [](C& c, S& s) { auto& acquires = c.session(s.cat()).acquires; acquires.erase(acquires.find(s.cats_beta())); }},
      {"OwnerKnowsHold",
       [](C& c, S& s) {
         c.session(s.ann()).acquires.emplace(Sequence(50), AcquireRef::Holding(c.hold_id("beta")));
       }},
      {"PartsJoined", [](C& c, S&) { c.hold("beta").next_part = c.hold_id("alpha"); }},
      {"PartsJoined", [](C& c, S&) { c.waiter("alpha", 0).reserved = c.hold_id("beta"); }},
      {"ModesCounted", [](C& c, S&) { ++c.modes("beta").permits; }},
      {"ModesCounted", [](C& c, S&) { c.hold("beta").spec.mode = LockMode::kShared; }},
      {"SizesIndexed", [](C& c, S& s) { c.sizes().Count(c.lock_id("beta"), s.ann(), 2, 1); }},
      {"SizesIndexed", [](C& c, S&) { c.feature_level() = 6; }},
      {"ConversionJoined",
       [](C& c, S&) { c.modes("delta").converting = c.hold_id("delta"); }},
      {"NobodyForgotten", [](C& c, S&) { c.ClearBacklog(); }},
      {"WaiterKnowsAcquire", [](C& c, S& s) { c.waiter("alpha", 0).session = s.cat(); }},
      {"WaiterKnowsAcquire",
       [](C& c, S& s) {
         c.session(s.ann()).acquires.emplace(Sequence(50),
                                             AcquireRef::Waiting(c.waiter_id("alpha", 0)));
       }},
      {"OwnerSessionAlive",
       [](C& c, S& s) {
         // Ended, but nobody will come to clean up.
         c.session(s.ann()).ended = true;
         c.by_nonce().Erase(c.session(s.ann()).nonce);
       }},
      {"WaiterSessionAlive",
       [](C& c, S& s) {
         c.session(s.ben()).ended = true;
         c.by_nonce().Erase(c.session(s.ben()).nonce);
       }},
      {"AbsenceFollowsSession", [](C& c, S& s) { c.session(s.ben()).is_absent = true; }},
      {"AcquireHasOneState",
       [](C& c, S& s) {
         c.session(s.ben()).outcomes.emplace(c.waiter("alpha", 0).acquire,
                                             KeptOutcome{OutcomeOf(AcquireOutcomeKind::kTimedOut)});
       }},
      {"SettledIsBare", [](C& c, S& s) { c.session(s.ann()).settled = true; }},
      {"SettledIsBare",
       [](C& c, S& s) {
         c.session(s.dan()).replies.DropThrough(Sequence(99), [](const Reply&) {});
       }},
      {"WantedKnown", [](C& c, S& s) { c.session(s.ann()).marks->wanted.clear(); }},
      {"WantedKnown", [](C& c, S& s) { c.AddWanted(s.cat(), s.cats_beta()); }},
      {"RevokedKnown", [](C& c, S& s) { c.session(s.ann()).marks->revoked.clear(); }},
      {"RevokedKnown",
       [](C& c, S& s) { c.session(s.ann()).marks->revoked.push_back(s.anns_zeta()); }},
      {"RevokedKnown",
       [](C& c, S&) {
         HoldExtras more = *c.hold("zeta").spec.more;
         more.revoked_until = ClusterTime(200'000);
         c.hold("zeta").spec.more = more;
       }},
      {"HoldEndsInOrder", [](C& c, S&) { c.hold_end("eta").name = "iota"; }},
      {"HoldEndsInOrder", [](C& c, S&) { c.hold_end("eta").number = 9; }},
      {"HoldEndsInOrder", [](C& c, S&) { c.hold_end("theta").at = ClusterTime(2'001); }},
      {"HoldEndsInOrder", [](C& c, S&) { c.hold_end("eta").next = kNoRecord; }},
      {"GrantNotInTheFuture",
       [](C& c, S&) { c.hold("beta").granted_at = ClusterTime(2'001); }},
      {"LeaseBounded", [](C& c, S& s) { c.Renew(s.ann(), ClusterTime(2'000'000)); }},
      {"LeaseBounded", [](C& c, S& s) { c.session(s.dan()).kept_until = ClusterTime(200'000); }},
      // -- numbers --
      {"TokensUnique", [](C& c, S&) { c.hold("beta").token = c.hold("alpha").token; }},
      {"TokensBelowCounter", [](C& c, S&) { --c.counter(); }},
      {"OpenIndexFromLevelFive", [](C& c, S&) { c.unanswered_opens() = 1; c.LowerLevelTo(4); }},
      {"LongestTtlKnown", [](C& c, S&) { --c.restore_delay().longest_ttl_ms; }},
      {"LongestTtlKnown", [](C& c, S&) { c.LowerLevelTo(6); }},
      {"RepliesAboveX", [](C& c, S& s) { c.session(s.ann()).acknowledged_through = Sequence(1); }},
      {"RepliesBounded",
       [](C& c, S& s) {
         c.session(s.ann()).replies.Insert(Sequence(kSequenceWindow + 1), ReleaseResult{});
       }},
      {"OutcomesFinal",
       [](C& c, S& s) {
         const_cast<KeptOutcome&>(c.session(s.cat()).outcomes.begin()->second).result.kind = AcquireOutcomeKind::kQueued;
       }},
      {"CountersExact", [](C& c, S& s) { ++c.session(s.ann()).holds; }},
      {"CountersExact", [](C& c, S&) { ++c.kept_count(); }},
      {"CountersExact", [](C& c, S&) { ++c.outcome_count(); }},
      {"DeadlinesArmed", [](C& c, S& s) { c.session(s.ann()).deadline_handle = kNoRecord; }},
      {"DeadlinesArmed",
       [](C& c, S&) { c.deadlines().Move(c.hold("alpha").deadline_handle, ClusterTime(70'000)); }},
      {"DeadlinesArmed", [](C& c, S&) { c.waiter("alpha", 0).deadline = ClusterTime(30'000); }},
      {"DeadlinesArmed",
       [](C& c, S&) {
         c.deadlines().Arm({ClusterTime(9'000), 77, WaiterSlot(0)});
       }},
      {"NoDeadlineInThePast", [](C& c, S& s) { c.Renew(s.ann(), ClusterTime(2'000)); }},
      {"NoDeadlineInThePast", [](C& c, S&) { c.time() = ClusterTime(40'000); }},
      {"MembersInOrder", [](C& c, S&) { std::swap(c.members()[0], c.members()[1]); }},
      {"MembersBounded",
       [](C& c, S&) {
         while (c.members().size() <= kMembersMax) {
           c.members().push_back(c.members().back());
           c.last_node_id() = ++c.members().back().node_id;
         }
       }},
      {"MembersHaveVoters",
       [](C& c, S&) {
         for (Member& member : c.members()) member.role = MemberRole::kLearner;
       }},
      {"MembersHaveVoters",
       [](C& c, S&) {
         for (Member& member : c.members()) member.role = MemberRole::kIncoming;
       }},
      {"MembersHaveVoters",
       [](C& c, S&) {
         for (Member& member : c.members()) member.role = MemberRole::kOutgoing;
       }},
      {"NodeIdsBelowLast", [](C& c, S&) { c.last_node_id() = NodeId(1); }},
      {"DigestExact", [](C& c, S& s) { c.session(s.ann()).owner_id += "?"; }},
      {"DigestExact", [](C& c, S&) { c.hold("beta").granted_wall = WallTime(7); }},
  };
  return *cases;
}

class StateInvariants : public ::testing::TestWithParam<Case> {};

TEST_P(StateInvariants, Trips) {
  State state;
  ASSERT_EQ(FirstBrokenInvariant(state.db()), "");
  LockDatabaseCorruptor corruptor(state.db());
  GetParam().corrupt(corruptor, state);
  EXPECT_THAT(FirstBrokenInvariant(state.db()),
              ::testing::StartsWith(absl::StrCat(GetParam().name, ": ")));
}

INSTANTIATE_TEST_SUITE_P(All, StateInvariants, ::testing::ValuesIn(Cases()),
                         [](const ::testing::TestParamInfo<Case>& test) {
                           return absl::StrCat(test.param.name, "_", test.index);
                         });

TEST(StateInvariantNames, EachOneHasATestThatTripsIt) {
  for (const absl::string_view name : InvariantNames()) {
    EXPECT_TRUE(std::any_of(Cases().begin(), Cases().end(), [name](const Case& c) {
      return c.name == name;
    })) << std::string(name);
  }
}

TEST(StateInvariantNames, WhatABudgetLeavesBehindIsNotBroken) {
  Driver driver;
  Settings settings;
  settings.cleanup_holds_max = 1;
  driver.ChangeSettings(settings);
  Client client = driver.Open(1'000);
  for (const char* name : {"a", "b", "c"}) driver.Lock(client, name);
  driver.TickAt(10'000);
  EXPECT_TRUE(driver.db().HasBacklog());
  EXPECT_EQ(FirstBrokenInvariant(driver.db()), "");
}

TEST(StateInvariantNames, ABrokenOneEndsTheProcess) {
  State state;
  LockDatabaseCorruptor(state.db()).counter() = 0;
  EXPECT_DEATH(state.db().CheckInvariants(), "TokensBelowCounter: ");
}

}  // namespace
}  // namespace lockd::state
