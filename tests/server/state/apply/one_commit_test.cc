// OpenAndAcquire, and CloseSession with a nonce.
#include <string>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class OneCommit : public ::testing::Test {
 protected:
  OneCommit() { d_.Do(SetFeatureLevel{5}); }

  OpenAndAcquire Request(int64_t wait_ms = 0, HoldSpec spec = {}) {
    return {open_, d_.db().open_index(), {{}, "a", std::move(spec), wait_ms}};
  }
  SessionResult Send(const Command& command) {
    return std::get<SessionResult>(d_.Do(command).value);
  }
  OpenSession FollowUp() {
    OpenSession open = open_;
    open.follows_unanswered = true;
    return open;
  }
  CloseSession CloseOf(const SessionResult& opened, bool is_unused = false) {
    return {opened.session, ConnectionEpoch(0), open_.nonce, is_unused};
  }
  CloseOutcome Close(const SessionResult& opened, bool is_unused = false) {
    return std::get<CloseResult>(d_.Do(CloseOf(opened, is_unused)).value).outcome;
  }
  static HoldSpec AtLeast(int64_t ms) {
    HoldExtras more;
    more.at_least_ms = ms;
    return {0, LockMode::kExclusive, more};
  }

  Driver d_;
  const OpenSession open_{Driver::NonceOf(100), 60'000, 0, "job"};
};

TEST_F(OneCommit, TheAcquireIsTheFirstRequestOfTheSession) {
  const AcquireResult granted = Send(Request()).outcomes.at(0).second;
  ASSERT_EQ(granted.kind, kGranted);
  const SessionResult found = Send(Request());
  EXPECT_TRUE(found.found);
  EXPECT_TRUE(found.outcomes.empty());
  Client client{found.session, found.epoch, open_.nonce, {}, {}, {}};
  EXPECT_EQ(d_.Acquire(client, "a"), granted);
}

TEST_F(OneCommit, ARefusalLeavesNothingButAWaitDoes) {
  Client other = d_.Open();
  d_.Lock(other, "a");
  const SessionResult refused = Send(Request());
  EXPECT_EQ(refused.outcomes.at(0).second.kind, kBusy);
  EXPECT_TRUE(refused.session.is_zero());
  EXPECT_TRUE(d_.events().empty());
  EXPECT_EQ(d_.db().sessions().slab().live_count(), 1u);
  EXPECT_EQ(Send(Request(kWaitForever)).outcomes.at(0).second.kind, kQueued);
  EXPECT_EQ(d_.db().session_count(), 2u);
}

TEST_F(OneCommit, ALateCopyTakesNoLockHoweverLateItIs) {
  const OpenAndAcquire late = Request();
  Close(Send(FollowUp()));
  d_.TickAt(kHoldEndKeptBelowLevel7Ms);
  EXPECT_EQ(Send(late), SessionResult{});
  EXPECT_FALSE(d_.db().GetLock("a").held);
  OpenAndAcquire unchecked = late;
  unchecked.open_index = 0;
  EXPECT_EQ(Send(unchecked).outcomes.at(0).second.kind, kGranted);
}

TEST_F(OneCommit, AFollowUpThatALimitRefusesStillOutdatesTheCopy) {
  d_.ChangeSettings({.sessions_max = 1});
  const Client other = d_.Open();
  const OpenAndAcquire late = Request();
  EXPECT_EQ(d_.Do(FollowUp()).refusal, Refusal::kLimit);
  d_.Close(other);
  EXPECT_EQ(Send(late), SessionResult{});
}

TEST_F(OneCommit, ACloseNeedsTheNonceAndRecognizesItsRepeat) {
  const SessionResult opened = Send(Request());
  const CloseSession wrong{opened.session, opened.epoch, Driver::NonceOf(7)};
  EXPECT_EQ(d_.Do(wrong).refusal, Refusal::kWrongSecret);
  EXPECT_EQ(Close(opened), CloseOutcome::kClosed);
  EXPECT_FALSE(d_.db().GetLock("a").held);
  EXPECT_EQ(Close(opened), CloseOutcome::kAlreadyClosed);
  EXPECT_EQ(d_.Do(wrong).refusal, Refusal::kSessionEnded);
  const SessionResult expired = Send(Request());
  d_.TickAt(d_.DeadlineOf(60'000));
  EXPECT_EQ(d_.Do(CloseOf(expired)).refusal, Refusal::kSessionEnded);
}

TEST_F(OneCommit, ACloseReportsARevokedHoldAndSoDoesItsRepeat) {
  for (const bool is_now : {false, true}) {
    const SessionResult opened = Send(Request());
    d_.Do(Unlock{"a", FencingToken(0), is_now, "", ""});
    EXPECT_EQ(Close(opened), CloseOutcome::kLost);
    EXPECT_FALSE(d_.db().GetLock("a").held);
    EXPECT_EQ(d_.Do(CloseOf(opened)).refusal, Refusal::kSessionEnded);
  }
}

TEST_F(OneCommit, ACloseAfterTheMaximumHoldIsNoRelease) {
  const SessionResult opened = Send(Request(0, {.max_hold_ms = 10'000}));
  const int64_t end = d_.DeadlineOf(10'000);
  d_.At(10'000);
  EXPECT_EQ(Close(opened), CloseOutcome::kLost);
  d_.At(end);
  EXPECT_EQ(Close(opened), CloseOutcome::kLost);
  EXPECT_EQ(d_.db().GetLock("a").previous, HoldEnd::kMaxHold);
  EXPECT_EQ(d_.db().session_count(), 0u);
}

TEST_F(OneCommit, AnUnusedCloseWaivesAtLeastEvenInALaterEntry) {
  d_.ChangeSettings({.cleanup_holds_max = 1});
  Close(Send(Request(0, AtLeast(5'000))), /*is_unused=*/true);
  ASSERT_TRUE(d_.db().HasBacklog());
  d_.Tick();
  Close(Send(Request(0, AtLeast(5'000))));
  d_.Tick();
  EXPECT_EQ(d_.db().GetLock("a").state, HoldState::kClosed);
  EXPECT_EQ(d_.db().GetLock("a").token, FencingToken(d_.db().last_number()));
}

TEST_F(OneCommit, HasGoldenCommandsOfFeatureLevelFive) {
  BatchBuilder batch;
  for (const Command& command :
       {Command(Request(7, AtLeast(5'000))), Command(FollowUp()),
        Command(CloseSession{SessionId(1), ConnectionEpoch(0), open_.nonce}),
        Command(CloseSession{SessionId(1), ConnectionEpoch(2), "", true})}) {
    EXPECT_TRUE(ValidateCommand(command, {}, 5).ok());
    EXPECT_FALSE(ValidateCommand(command, {}, 4).ok());
    batch.Add(command);
  }
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-open-and-acquire.hex", bytes));
}

TEST_F(OneCommit, TheOpenIndexIsInTheDigestAndInAGoldenSnapshot) {
  Driver other;
  other.Do(SetFeatureLevel{5});
  other.Do(open_);
  const SessionResult opened = Send(FollowUp());
  EXPECT_NE(d_.db().digest(), other.db().digest());
  Close(opened);
  Close(Send(Request()), /*is_unused=*/true);

  const std::string content = WriteSnapshot(d_.db());
  EXPECT_EQ(content, testing::ReadGolden("snapshot-v6.hex", content));
  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ((*loaded)->open_index(), 2u);
}

}  // namespace
}  // namespace lockd::state
