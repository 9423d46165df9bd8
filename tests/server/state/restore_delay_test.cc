// After a restore, no name is granted for the longest TTL.
#include <string>
#include <variant>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::IsEmpty;

constexpr int64_t kLongMs = 900'000;
const AcquireResult kDelayed = OutcomeOf(AcquireOutcomeKind::kLimit, LimitKind::kRestoreDelay);

class Restored : public ::testing::Test {
 protected:
  void Restore(uint32_t level = 7) {
    printed_token_ = FencingToken(d_.db().last_number());
    printed_end_ = d_.db().PrepareRefounding();
    const Bootstrap bootstrap{ClusterId(5), level, {}, {{NodeId(1)}}};
    ASSERT_EQ(d_.Do(Refound{bootstrap, printed_token_.value() + 1'000}).refusal, Refusal::kNone);
    client_ = d_.Open(3 * kLongMs);
  }
  // Its only session has a long TTL, and is forgotten.
  void RestoreLevel7() {
    d_.Do(SetFeatureLevel{7});
    d_.Close(d_.Open(kLongMs));
    Restore();
  }
  Unlock EndDelay(FencingToken token) { return {"", token, true, "", ""}; }
  UnlockResult::Kind Do(const Unlock& unlock) {
    return std::get<UnlockResult>(d_.Do(unlock).value).kind;
  }
  [[nodiscard]] std::vector<AcquireResult> Outcomes() const {
    std::vector<AcquireResult> outcomes;
    for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) outcomes.push_back(done.result);
    return outcomes;
  }

  Driver d_;
  Client client_;
  FencingToken printed_token_;
  ClusterTime printed_end_;
};

auto IsGranted() {
  return Field(&AcquireResult::kind, kGranted);
}

TEST_F(Restored, ANameThatTheBackupLacksWaitsForTheLongestTtlEver) {
  RestoreLevel7();
  EXPECT_EQ(printed_end_.value(), ServerDurationMs(kLongMs));
  EXPECT_EQ(d_.Acquire(client_, "a"), kDelayed);
  d_.Queue(client_, "a");
  d_.Ask(client_, {{"b", kShared}, {"c"}}, kWaitForever);
  EXPECT_FALSE(d_.db().HasBacklog());
  EXPECT_EQ(d_.db().NextDeadline(), printed_end_);
  d_.TickAt(printed_end_.value() - 1);
  EXPECT_EQ(d_.db().lock_count(), 0U);
  d_.TickAt(printed_end_.value());
  EXPECT_THAT(Outcomes(), ElementsAre(IsGranted(), IsGranted()));
}

TEST_F(Restored, AWaitThatEndsDuringTheDelayFailsAsALimit) {
  RestoreLevel7();
  d_.Queue(client_, "a", printed_end_.value() - 1);
  d_.Queue(client_, "a");
  d_.TickAt(printed_end_.value());
  EXPECT_THAT(Outcomes(), ElementsAre(kDelayed, IsGranted()));
  d_.Queue(client_, "a", 5);
  d_.TickAt(printed_end_.value() + 5);
  EXPECT_THAT(Outcomes(), ElementsAre(OutcomeOf(kTimedOut)));
}

TEST_F(Restored, OnlyThePrintedTokenEndsTheDelay) {
  d_.Close(d_.Open());
  RestoreLevel7();
  d_.Queue(client_, "a");
  EXPECT_EQ(Do(EndDelay(printed_token_ - 1)), UnlockResult::Kind::kNotHeld);
  EXPECT_THAT(Outcomes(), IsEmpty());
  EXPECT_EQ(Do(EndDelay(printed_token_)), UnlockResult::Kind::kFreed);
  EXPECT_THAT(Outcomes(), ElementsAre(IsGranted()));
  EXPECT_EQ(Do(EndDelay(printed_token_)), UnlockResult::Kind::kFreed) << "a repeat";
}

TEST_F(Restored, AnOlderBackupCountsItsSessionsEvenIfTheyHaveAskedForNothing) {
  d_.Do(SetFeatureLevel{6});
  d_.Close(d_.Open(2 * kLongMs));
  d_.Open(kLongMs);
  Restore();
  EXPECT_EQ(printed_end_.value(), ServerDurationMs(kLongMs));
  EXPECT_EQ(d_.db().tables().restore_delay.until, printed_end_);
}

TEST_F(Restored, ASessionFromBeforeTheRaiseCounts) {
  const Client early = d_.Open(kLongMs);
  d_.Do(SetFeatureLevel{7});
  d_.Close(early);
  Restore();
  EXPECT_EQ(d_.db().tables().restore_delay.until.value(), ServerDurationMs(kLongMs));
}

TEST_F(Restored, Level6HasNoDelay) {
  d_.Open(kLongMs);
  Restore(6);
  EXPECT_EQ(d_.Acquire(client_, "a").kind, kGranted);
  EXPECT_EQ(d_.Do(EndDelay(printed_token_)).refusal, Refusal::kInvalid);
}

TEST_F(Restored, ANewClusterHasNoDelay) {
  Restore();
  EXPECT_EQ(d_.Acquire(client_, "a").kind, kGranted);
}

TEST_F(Restored, HasAGoldenCommandAndAGoldenSnapshot) {
  d_.Do(SetFeatureLevel{7});
  Client old = d_.Open(kLongMs);
  Acquire marker = Driver::AcquireCommand(old.NextHead(), "job/done/1");
  marker.spec.more = HoldExtras{.at_least_ms = 3 * kLongMs};
  d_.Do(marker);
  d_.Ask(old, {{"pool", kPermits, 1, 2}});
  d_.TickAt(d_.DeadlineOf(kLongMs));
  d_.TickAt(d_.now().value() + kEndedSessionKeptMs);
  Restore();
  d_.Acquire(client_, "a");
  d_.Queue(client_, "a");

  const std::string content = WriteSnapshot(d_.db());
  EXPECT_EQ(content, testing::ReadGolden("snapshot-v8.hex", content));
  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  LockDatabase& database = **loaded;
  database.CheckInvariants();
  EXPECT_EQ(database.GetLock("job/done/1").owner_id, "owner-1");
  EXPECT_EQ(database.GetLock("pool").previous, HoldEnd::kExpired);

  BatchBuilder batch;
  batch.Add(EndDelay(printed_token_));
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-level-7.hex", bytes));
  database.Apply(d_.now(), bytes);
  EXPECT_TRUE(database.GetLock("a").held);
}

}  // namespace
}  // namespace lockd::state
