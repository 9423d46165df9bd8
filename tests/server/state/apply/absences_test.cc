// Absent waiters, and the other commands of feature level 6.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class Absence : public ::testing::Test {
 protected:
  Absence() { d_.Do(SetFeatureLevel{6}); }

  Refusal Leave(const Client& client) { return d_.Do(MarkAbsent{client.id, client.epoch}).refusal; }
  SessionId HolderOf(const std::string& name) { return d_.db().GetLock(name).session; }
  AcquireResult AskWith(Client& client, const std::string& name, const HoldExtras& more) {
    return Driver::AcquireOf(
        d_.Do(Acquire{client.NextHead(), name, {0, LockMode::kExclusive, more}, kWaitForever}));
  }
  void SetBudget(uint64_t units) { d_.ChangeSettings({.cleanup_holds_max = units}); }

  Driver d_;
  Client holder_ = d_.Open();
  Client gone_ = d_.Open();
  Client next_ = d_.Open();
};

TEST_F(Absence, AWaiterIsPassedOverAndKeepsItsPlace) {
  Client last = d_.Open();
  d_.Lock(holder_, "a");
  for (Client* const client : {&gone_, &next_, &last}) d_.Queue(*client, "a");
  ASSERT_EQ(Leave(gone_), Refusal::kNone);
  EXPECT_TRUE(d_.db().GetQueue("a", 1).at(0).is_absent);
  d_.Close(holder_);
  EXPECT_EQ(HolderOf("a"), next_.id);
  d_.Attach(gone_);
  d_.Close(next_);
  EXPECT_EQ(HolderOf("a"), gone_.id);
}

TEST_F(Absence, AnAttachOrARepeatedOpenTakesAFreeLock) {
  for (const bool opens : {false, true}) {
    const std::string name = opens ? "a" : "b";
    const FencingToken token = d_.Lock(holder_, name).token;
    d_.Queue(gone_, name);
    Leave(gone_);
    d_.Release(holder_, name, token);
    d_.Release(next_, name, d_.Lock(next_, name).token);
    d_.KeepAlive(gone_);
    EXPECT_FALSE(d_.db().GetLock(name).held);
    std::vector<LockView> listed;
    EXPECT_EQ(d_.db().ListLocks(name, 0, 10, &listed), 0u);
    EXPECT_TRUE(listed.empty());
    opens ? d_.Do(OpenSession{gone_.nonce, 10'000, 0, ""}) : d_.Attach(gone_);
    EXPECT_EQ(d_.EventsOf<AcquireDone>().at(0).result.kind, kGranted);
  }
}

TEST_F(Absence, NeitherHoldsNorTheSessionEndSooner) {
  d_.Lock(gone_, "a");
  Leave(gone_);
  d_.TickAt(d_.DeadlineOf(10'000) - 1);
  EXPECT_EQ(HolderOf("a"), gone_.id);
}

TEST_F(Absence, AnOldEpochChangesNothing) {
  d_.Lock(holder_, "a");
  d_.Queue(gone_, "a");
  const Client before = gone_;
  d_.Attach(gone_);
  EXPECT_EQ(Leave(before), Refusal::kStaleEpoch);
  d_.Close(holder_);
  EXPECT_EQ(HolderOf("a"), gone_.id);
}

TEST_F(Absence, AWriterHoldsUpNoReader) {
  d_.Ask(holder_, {{"a", kShared}});
  d_.Queue(gone_, "a");
  ASSERT_EQ(d_.Ask(next_, {{"a", kShared}}, kWaitForever).kind, kQueued);
  Leave(gone_);
  EXPECT_EQ(d_.db().GetLock("a").holds, 2u);
  d_.Attach(gone_);
  EXPECT_EQ(d_.Ask(next_, {{"a", kShared}}).kind, kBusy);
}

TEST_F(Absence, ARequestGivesBackItsReservationsAndStartsAgain) {
  Client last = d_.Open();
  d_.Lock(holder_, "c");
  const FencingToken token = d_.Lock(holder_, "a").token;
  d_.Ask(gone_, {{"a"}, {"b", kPermits, 2, 3}, {"c"}, {"d", kShared}}, kWaitForever);
  d_.Queue(next_, "a");
  d_.Queue(last, "a");
  d_.Release(holder_, "a", token);
  Leave(gone_);
  EXPECT_EQ(HolderOf("a"), next_.id);
  EXPECT_FALSE(d_.db().GetLock("b").held);
  EXPECT_EQ(d_.db().GetLock("c").waiters, 0u);
  d_.Close(holder_);
  d_.Attach(gone_);
  d_.Close(next_);
  for (const char* const name : {"a", "b", "c", "d"}) EXPECT_EQ(HolderOf(name), gone_.id) << name;
  EXPECT_EQ(d_.db().GetLock("b").permits, 2u);
}

TEST_F(Absence, AReturnNotifiesTheOwnerOfACachedLock) {
  d_.Lock(holder_, "a");
  d_.Queue(gone_, "a");
  Leave(gone_);
  d_.Close(holder_);
  EXPECT_FALSE(AskWith(next_, "a", {.wants_notice = true}).grant.is_wanted);
  d_.Attach(gone_);
  EXPECT_EQ(d_.EventsOf<HoldMarked>().at(0).session, next_.id);
}

TEST_F(Absence, AConversionStaysPresent) {
  d_.Ask(holder_, {{"a", kShared}});
  d_.Ask(gone_, {{"a", kShared}});
  ASSERT_EQ(AskWith(gone_, "a", {.converts = gone_.last}).kind, kQueued);
  Leave(gone_);
  d_.Close(holder_);
  EXPECT_EQ(d_.db().GetLock("a").mode, LockMode::kExclusive);
}

TEST_F(Absence, ADeadlockThroughAnAbsentWaiterIsFound) {
  d_.Lock(holder_, "a");
  d_.Lock(gone_, "b");
  AskWith(gone_, "a", {.waited_for_by = {{gone_.id, gone_.last}}});
  Leave(gone_);
  EXPECT_EQ(AskWith(holder_, "b", {.waited_for_by = {{holder_.id, holder_.last}}}).kind,
            AcquireOutcomeKind::kDeadlock);
}

TEST_F(Absence, ASessionThatAnOperatorHasEndedIsAbsent) {
  d_.Lock(holder_, "b");
  d_.Queue(gone_, "b");
  d_.Do(EndSession{gone_.id, false, "", ""});
  d_.Ask(gone_, {{"a"}, {"b"}}, kWaitForever);
  d_.Close(holder_);
  EXPECT_EQ(d_.db().lock_count(), 0u);
}

TEST_F(Absence, AWaitThatTheSweepHasNotReachedGetsNoGrant) {
  SetBudget(2);
  FencingToken token;
  for (char name = 'a'; name <= 'h'; ++name) {
    token = d_.Lock(holder_, {name}).token;
    d_.Queue(gone_, {name});
  }
  Leave(gone_);
  ASSERT_FALSE(d_.db().GetQueue("h", 1).at(0).is_absent);
  d_.Release(holder_, "h", token);
  EXPECT_FALSE(d_.db().GetLock("h").held);
  d_.Attach(gone_);
  for (int entries = 0; entries < 3; ++entries) {
    EXPECT_TRUE(d_.db().HasBacklog());
    d_.Tick();
  }
  EXPECT_EQ(HolderOf("h"), gone_.id);
}

// The queue is long enough for the sample of OrderedChains.
TEST_F(Absence, ALongQueueIsServedInOrderAfterManyReturns) {
  constexpr size_t kWaiters = 300;
  d_.Lock(holder_, "a");
  std::vector<Client> clients;
  for (size_t i = 0; i < kWaiters; ++i) d_.Queue(clients.emplace_back(d_.Open()), "a");
  for (size_t i = 0; i < kWaiters - 20; ++i) Leave(clients[i * 7 % kWaiters]);
  for (size_t i = 0; i < kWaiters; ++i) d_.Attach(clients[i * 101 % kWaiters]);
  d_.Close(holder_);
  for (const Client& client : clients) {
    ASSERT_EQ(HolderOf("a"), client.id);
    d_.Close(client);
  }
}

TEST_F(Absence, ASnapshotShowsNoLaterMove) {
  d_.Lock(holder_, "b");
  d_.Ask(gone_, {{"a"}, {"b"}}, kWaitForever);
  d_.Queue(next_, "b");
  const std::string expected = WriteSnapshot(d_.db());
  d_.db().BeginSnapshot();
  Leave(gone_);
  Leave(next_);
  d_.Attach(next_);
  std::string content;
  ASSERT_TRUE(d_.db().NextSnapshotPiece(2 * expected.size(), &content));
  EXPECT_EQ(content, expected);
}

TEST_F(Absence, ALostSessionEndsAsIfItHadExpired) {
  d_.Lock(gone_, "plain");
  AskWith(gone_, "delayed", {.lock_delay_ms = 7'000});
  AskWith(gone_, "periodic", {.at_least_ms = 7'000});
  EXPECT_EQ(d_.Do(AbandonSession{gone_.id, next_.nonce, 0, true}).refusal, Refusal::kWrongSecret);
  d_.Do(AbandonSession{gone_.id, gone_.nonce, kDurationMsMax, true});
  EXPECT_EQ(d_.Lock(next_, "plain").previous, HoldEnd::kExpired);
  EXPECT_EQ(d_.Acquire(next_, "delayed").kind, kBusy);
  EXPECT_EQ(d_.Acquire(next_, "periodic").kind, kBusy);
}

TEST_F(Absence, WorkThatWasCutOffPassesOnAtOnceAsUnknown) {
  AskWith(gone_, "a", {.lock_delay_ms = 7'000});
  d_.Lock(gone_, "revoked");
  d_.Do(Unlock{"revoked", {}, false, "", ""});
  d_.Do(CloseSession{.session = gone_.id, .epoch = gone_.epoch, .is_cut_off = true});
  EXPECT_EQ(d_.Lock(next_, "a").previous, HoldEnd::kUnknown);
  EXPECT_EQ(d_.Lock(next_, "revoked").previous, HoldEnd::kRevoked);
}

TEST_F(Absence, HasGoldenCommandsAndAGoldenSnapshot) {
  SetBudget(1);
  d_.Lock(holder_, "a");
  d_.Lock(next_, "b");
  for (int i = 0; i < 3; ++i) d_.Queue(gone_, "b");
  const std::vector<Command> commands = {MarkAbsent{gone_.id, gone_.epoch},
                                         CloseSession{holder_.id, holder_.epoch, "", false, true},
                                         AbandonSession{next_.id, next_.nonce, 5, true}};
  BatchBuilder batch;
  for (const Command& command : commands) {
    EXPECT_FALSE(ValidateCommand(command, {}, 5).ok());
    batch.Add(command);
  }
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-level-6.hex", bytes));

  d_.DoAll(commands);
  const std::string content = WriteSnapshot(d_.db());
  EXPECT_EQ(content, testing::ReadGolden("snapshot-v7.hex", content));
  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  (*loaded)->CheckInvariants();
  EXPECT_TRUE((*loaded)->sessions().unswept().contains(gone_.id));
}

}  // namespace
}  // namespace lockd::state
