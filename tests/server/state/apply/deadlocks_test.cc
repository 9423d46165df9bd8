// A request is reported as a deadlock only if it would wait for itself.

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/state/apply/deadlocks.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr auto kDeadlock = AcquireOutcomeKind::kDeadlock;

class Deadlocks : public ::testing::Test {
 protected:
  Deadlocks() {
    d_.Do(Bootstrap{ClusterId(5), 2, Settings{}, {{NodeId(1), "p:1", "c:1", Incarnation(1)}}});
    ann_ = d_.Open();
    ben_ = d_.Open();
    cat_ = d_.Open();
  }

  // Acquires a lock that must be granted immediately, and returns the name of the acquire.
  AcquireName Hold(Client& client, std::string name, LockMode mode = LockMode::kExclusive) {
    EXPECT_EQ(d_.Ask(client, {{std::move(name), mode}}).kind, kGranted);
    return {client.id, client.last};
  }
  // Sends a waiting request that blocks the owners of the holds in `waited_for_by`.
  AcquireOutcomeKind Wait(Client& client, std::vector<Claim> claims,
                          std::vector<AcquireName> waited_for_by, bool is_inherited = false) {
    state::Acquire acquire =
        Driver::AcquireCommand(client.NextHead(), claims[0].name, kWaitForever);
    acquire.spec.mode = claims[0].mode;
    HoldExtras more;
    more.permits = claims[0].permits;
    more.of = claims[0].of;
    more.also.assign(claims.begin() + 1, claims.end());
    more.waited_for_by = std::move(waited_for_by);
    more.is_inherited = is_inherited;
    acquire.spec.more.Set(std::move(more));
    CommandResult result = d_.Do(acquire);
    cycle_ = std::move(result.cycle);
    return Driver::AcquireOf(result).kind;
  }
  // Converts `hold`, which is a hold of "a", to exclusive mode.
  AcquireOutcomeKind Upgrade(Client& client, AcquireName hold,
                             std::vector<AcquireName> waited_for_by) {
    state::Acquire acquire = Driver::AcquireCommand(client.NextHead(), "a", kWaitForever);
    HoldExtras more;
    more.converts = hold.acquire;
    more.waited_for_by = std::move(waited_for_by);
    acquire.spec.more.Set(std::move(more));
    CommandResult result = d_.Do(acquire);
    cycle_ = std::move(result.cycle);
    return Driver::AcquireOf(result).kind;
  }
  CycleStep Step(const Client& client, std::string name) {
    const std::string owner = client.id == ann_.id   ? "owner-1"
                              : client.id == ben_.id ? "owner-2"
                                                     : "owner-3";
    return {client.id, owner, std::move(name)};
  }

  Driver d_;
  Client ann_, ben_, cat_;
  std::vector<CycleStep> cycle_;
};

TEST_F(Deadlocks, WhoeverWaitsForItsOwnHoldIsTold) {
  const AcquireName a = Hold(ann_, "a");
  EXPECT_EQ(Wait(ann_, {{"a"}}, {a}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ann_, "a")));
  EXPECT_EQ(d_.db().GetLock("a").waiters, 0U);
  EXPECT_EQ(Wait(ann_, {{"a"}}, {}), kQueued) << "another thread of Ann's may wait";
}

TEST_F(Deadlocks, TwoThatWaitForEachOtherAreACycle) {
  const AcquireName a = Hold(ann_, "a");
  const AcquireName b = Hold(ben_, "b");
  EXPECT_EQ(Wait(ann_, {{"b"}}, {a}), kQueued);
  EXPECT_THAT(cycle_, IsEmpty());
  EXPECT_EQ(Wait(ben_, {{"a"}}, {b}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ben_, "a"), Step(ann_, "b")));
}

TEST_F(Deadlocks, AThirdOneBetweenThemIsFound) {
  const AcquireName a = Hold(ann_, "a");
  const AcquireName b = Hold(ben_, "b");
  const AcquireName c = Hold(cat_, "c");
  EXPECT_EQ(Wait(ann_, {{"b"}}, {a}), kQueued);
  EXPECT_EQ(Wait(ben_, {{"c"}}, {b}), kQueued);
  EXPECT_EQ(Wait(cat_, {{"a"}}, {c}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(cat_, "a"), Step(ann_, "b"), Step(ben_, "c")));
}

TEST_F(Deadlocks, AnInheritedCycleIsAWarning) {
  const AcquireName a = Hold(ann_, "a");
  EXPECT_EQ(Wait(ben_, {{"a"}}, {a}, /*is_inherited=*/true), kQueued);
  EXPECT_THAT(cycle_, ElementsAre(Step(ben_, "a")));
  EXPECT_EQ(d_.db().GetLock("a").waiters, 1U);
}

// Cat reads "a" and waits for Ann, who waits to read "a" behind Ben, who wants to write it.
TEST_F(Deadlocks, AWriterInTheQueueIsOnTheWay) {
  const AcquireName b = Hold(ann_, "b");
  const AcquireName a = Hold(cat_, "a", kShared);
  EXPECT_EQ(Wait(cat_, {{"b"}}, {a}), kQueued);
  EXPECT_EQ(Wait(ben_, {{"a"}}, {}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a", kShared}}, {b}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ann_, "a"), Step(ben_, "a"), Step(cat_, "b")));
}

TEST_F(Deadlocks, ReadersDoNotWaitForEachOther) {
  const AcquireName b = Hold(ann_, "b");
  const AcquireName a = Hold(cat_, "a", kShared);
  Hold(ben_, "a", LockMode::kUpdate);
  EXPECT_EQ(Wait(cat_, {{"b"}}, {a}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a", LockMode::kUpdate}}, {b}), kQueued)
      << "it waits for Ben, and not for Cat";
}

TEST_F(Deadlocks, WhatIsReservedCounts) {
  const AcquireName b = Hold(ann_, "b");
  EXPECT_EQ(Wait(ben_, {{"a"}, {"b"}}, {}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a"}}, {b}), kDeadlock) << "Ben has reserved a, and waits for b";
  EXPECT_THAT(cycle_, ElementsAre(Step(ann_, "a"), Step(ben_, "b")));
}

// Ben's request closes the cycle when it reaches its second name.
TEST_F(Deadlocks, ItIsFoundAtTheNextNameToo) {
  const AcquireName c = Hold(ann_, "c");
  const FencingToken b = d_.Lock(cat_, "b").token;
  EXPECT_EQ(Wait(ben_, {{"a"}, {"b"}, {"c"}}, {}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a"}}, {c}), kQueued) << "Ben waits for Cat";
  EXPECT_EQ(d_.Release(cat_, "b", b), ReleaseOutcome::kReleased);
  const std::vector<AcquireDone> done = d_.EventsOf<AcquireDone>();
  ASSERT_EQ(done.size(), 2U);
  EXPECT_EQ(done[0].session, ben_.id);
  EXPECT_EQ(done[0].result.kind, kDeadlock);
  EXPECT_THAT(done[0].cycle, ElementsAre(Step(ben_, "c"), Step(ann_, "a")));
  EXPECT_EQ(done[1].session, ann_.id) << "what Ben had reserved is hers";
  EXPECT_EQ(done[1].result.kind, kGranted);
}

TEST_F(Deadlocks, AnUpgradeCanCloseACycle) {
  const AcquireName b = Hold(ann_, "b");
  const AcquireName anns = Hold(ann_, "a", kShared);
  EXPECT_EQ(Wait(ben_, {{"b"}}, {Hold(ben_, "a", kShared)}), kQueued);
  EXPECT_EQ(Upgrade(ann_, anns, {b}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ann_, "a"), Step(ben_, "b")));
  EXPECT_EQ(d_.db().GetLock("a").holds, 2U);
}

TEST_F(Deadlocks, ACycleCanPassThroughAWaitingUpgrade) {
  const AcquireName b = Hold(ann_, "b");
  const AcquireName bens = Hold(ben_, "a", kShared);
  EXPECT_EQ(Upgrade(ann_, Hold(ann_, "a", kShared), {b}), kQueued);
  EXPECT_EQ(Wait(ben_, {{"b"}}, {bens}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ben_, "b"), Step(ann_, "a")));
}

// The tests from here to the search bounds pin the limits that lockd/lock_request.h lists.

TEST_F(Deadlocks, ACycleIsMissedIfARequestOmitsItsHold) {
  const AcquireName a = Hold(ann_, "a");
  Hold(ben_, "b");
  EXPECT_EQ(Wait(ben_, {{"a"}}, {}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"b"}}, {a}), kQueued);
}

TEST_F(Deadlocks, ACycleIsMissedIfAnUpgradeOmitsItsOtherHold) {
  Hold(ann_, "b");
  const AcquireName anns = Hold(ann_, "a", kShared);
  EXPECT_EQ(Wait(ben_, {{"b"}}, {Hold(ben_, "a", kShared)}), kQueued);
  EXPECT_EQ(Upgrade(ann_, anns, {}), kQueued);
}

TEST_F(Deadlocks, AnIdFromBeforeAConversionNamesNoHold) {
  const AcquireName old_id = Hold(ann_, "a", kShared);
  ASSERT_EQ(Upgrade(ann_, old_id, {}), kGranted);
  const AcquireName new_id{ann_.id, ann_.last};
  EXPECT_EQ(Wait(ben_, {{"a"}}, {Hold(ben_, "b")}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"b"}}, {old_id}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"b"}}, {new_id}), kDeadlock);
}

TEST_F(Deadlocks, ACycleThroughAHoldThatWantsNoticeIsMissed) {
  state::Acquire acquire = Driver::AcquireCommand(ann_.NextHead(), "a", 0);
  HoldExtras more;
  more.wants_notice = true;
  acquire.spec.more.Set(std::move(more));
  ASSERT_EQ(Driver::AcquireOf(d_.Do(acquire)).kind, kGranted);
  const AcquireName a{ann_.id, ann_.last};
  EXPECT_EQ(Wait(ben_, {{"a"}}, {Hold(ben_, "b")}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"b"}}, {a}), kQueued);
}

TEST_F(Deadlocks, AWriterThatWaitsForItsOwnPermitIsMissed) {
  ASSERT_EQ(d_.Ask(ann_, {{"a", kPermits, 1, 2}}).kind, kGranted);
  EXPECT_EQ(Wait(ann_, {{"a"}}, {{ann_.id, ann_.last}}), kQueued);
}

TEST_F(Deadlocks, NobodyWaitsForACertainPermit) {
  const AcquireName b = Hold(ann_, "b");
  EXPECT_EQ(d_.Ask(ben_, {{"a", kPermits, 2, 2}}).kind, kGranted);
  const AcquireName a{ben_.id, ben_.last};
  EXPECT_EQ(Wait(ben_, {{"b"}}, {a}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a", kPermits, 1, 2}}, {b}), kQueued);
}

TEST_F(Deadlocks, ASearchEndsAtItsBound) {
  // "a" has a thousand readers that wait for nothing, followed by one reader that waits for Ann.
  const AcquireName b = Hold(ann_, "b");
  for (int i = 0; i < 1'000; ++i) Hold(ben_, "a", kShared);
  const AcquireName last = Hold(cat_, "a", kShared);
  EXPECT_EQ(Wait(cat_, {{"b"}}, {last}), kQueued);
  EXPECT_EQ(Wait(ann_, {{"a"}}, {b}), kQueued) << "not found, so not refused";
}

TEST_F(Deadlocks, TheSearchesOfAnEntryShareABound) {
  // Each search examines 601 holds. The last one is Ann's, so every request closes a cycle.
  for (int i = 0; i < 600; ++i) Hold(ben_, "a", kShared);
  HoldExtras more;
  more.waited_for_by = {Hold(ann_, "a", kShared)};
  BatchBuilder batch;
  for (int i = 0; i < 17; ++i) {
    state::Acquire acquire = Driver::AcquireCommand(ann_.NextHead(), "a", kWaitForever);
    acquire.spec.more.Set(more);
    batch.Add(acquire);
  }
  const ApplyResult entry =
      d_.db().Apply(d_.now(), batch.Take(WallTime(1'000'000 + d_.now().value())));
  EXPECT_EQ(Driver::AcquireOf(entry.results.at(15)).kind, kDeadlock);
  EXPECT_EQ(Driver::AcquireOf(entry.results.at(16)).kind, kQueued);
}

TEST_F(Deadlocks, WhoLooksForRequestsCanStop) {
  const AcquireName hold{SessionId(1), Sequence(2)};
  Dependences dependences;
  for (uint32_t id = 0; id < 5; ++id) {
    WaiterRecord waiter;
    waiter.position = 10 - id;
    HoldExtras more;
    more.waited_for_by = {hold};
    waiter.spec.more.Set(std::move(more));
    dependences.Add(waiter, WaiterSlot(id));
  }
  std::vector<uint32_t> visited;
  dependences.ForEach(hold, [&visited](WaiterSlot waiter) {
    visited.push_back(waiter.index());
    return visited.size() < 2;
  });
  EXPECT_THAT(visited, ElementsAre(4, 3));
}

// A node that has loaded a snapshot does not know that "a" was once requested in shared mode. The
// cycle passes through the last of a thousand waiters for "a":
//
//   Ben ──waits at b──► Ann, last at a ──► Cat, who holds it ──waits at c──► Ben
TEST_F(Deadlocks, WhatALockWasOnceAskedForDoesNotMatter) {
  const AcquireName a = Hold(cat_, "a");
  const AcquireName b = Hold(ann_, "b");
  const AcquireName c = Hold(ben_, "c");
  EXPECT_EQ(d_.Ask(ben_, {{"a", kShared}}, /*wait_ms=*/100).kind, kQueued);
  ASSERT_EQ(d_.TickAt(1'000).size(), 1U) << "it has timed out";
  const absl::StatusOr<std::unique_ptr<LockDatabase>> loaded = LoadSnapshot(WriteSnapshot(d_.db()));
  ASSERT_TRUE(loaded.ok()) << loaded.status();

  // From here on, both databases apply the same entries.
  const auto wait = [&](Client& client, const std::string& name,
                        std::vector<AcquireName> waited_for_by) {
    state::Acquire acquire = Driver::AcquireCommand(client.NextHead(), name, kWaitForever);
    HoldExtras more;
    more.waited_for_by = std::move(waited_for_by);
    acquire.spec.more.Set(std::move(more));
    BatchBuilder batch;
    batch.Add(acquire);
    const std::string payload = batch.Take(WallTime(1'000'000 + d_.now().value()));
    const ApplyResult here = d_.db().Apply(d_.now(), payload);
    const ApplyResult there = (*loaded)->Apply(d_.now(), payload);
    EXPECT_EQ(Driver::AcquireOf(here.results.at(0)), Driver::AcquireOf(there.results.at(0)));
    cycle_ = here.results[0].cycle;
    EXPECT_EQ(cycle_, there.results[0].cycle);
    return Driver::AcquireOf(here.results[0]).kind;
  };
  for (int i = 0; i < 1'000; ++i) ASSERT_EQ(wait(cat_, "a", {}), kQueued);
  EXPECT_EQ(wait(ann_, "a", {b}), kQueued);
  EXPECT_EQ(wait(cat_, "c", {a}), kQueued);
  EXPECT_EQ(wait(ben_, "b", {c}), kDeadlock);
  EXPECT_THAT(cycle_, ElementsAre(Step(ben_, "b"), Step(ann_, "a"), Step(cat_, "c")));
  d_.db().CheckInvariants();
  (*loaded)->CheckInvariants();
  EXPECT_EQ(d_.db().digest(), (*loaded)->digest());
}

}  // namespace
}  // namespace lockd::state
