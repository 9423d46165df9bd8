#include "server/node/clients/history/hold_monitor.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"

namespace lockd::node {
namespace {

class MonitoredHolds : public ::testing::Test {
 protected:
  enum Prefix { kOthers, kJobs, kDailyJobs };

  MonitoredHolds() {
    d_.db().set_records_changes(true);
    EXPECT_EQ(d_.Do(state::SetFeatureLevel{2}).refusal, state::Refusal::kNone);
  }

  void MeasureLastEntry() {
    absl::string_view rest = d_.changes();
    for (state::LockChange change; state::NextLockChange(&rest, &change);) {
      monitor_.OnChange(raft::Index{1}, change);
    }
  }
  size_t Step() { return monitor_.Scan(monitor_.NextWakeup(), d_.db().tables()); }
  Diagnostics Report() {
    Diagnostics diagnostics;
    monitor_.Report(d_.db().tables(), Rights(Policy(), "admin"), &diagnostics);
    return diagnostics;
  }
  void Pass() {
    LocalTime last_step;
    do {
      last_step = monitor_.NextWakeup();
      Step();
    } while (monitor_.NextWakeup() < AddMs(last_step, HoldMonitor::kPassPauseMs));
  }
  FencingToken LockWith(const std::string& name, const std::string& value, int64_t at_least_ms) {
    state::Acquire acquire = state::Driver::AcquireCommand(a_.NextHead(), name);
    state::HoldExtras extras;
    extras.value = value;
    extras.at_least_ms = at_least_ms;
    acquire.spec.more = extras;
    return state::Driver::AcquireOf(d_.Do(acquire)).grant.token;
  }
  // Leaves a marker for each of `count` jobs.
  void Mark(const std::string& prefix, size_t count) {
    for (size_t first = 0; first < count; first += 16) {
      state::Acquire acquire = state::Driver::AcquireCommand(a_.NextHead(), "");
      state::HoldExtras extras;
      extras.at_least_ms = 5'000;
      acquire.name = absl::StrCat(prefix, 10'000 + first, "/done/1");
      for (size_t i = first + 1; i < std::min(first + 16, count); ++i) {
        extras.also.push_back({absl::StrCat(prefix, 10'000 + i, "/done/1")});
      }
      acquire.spec.more = extras;
      d_.Release(a_, acquire.name, state::Driver::AcquireOf(d_.Do(acquire)).grant.token);
    }
  }
  JobReport Jobs() { return monitor_.ReportJobs(Rights(Policy(), "admin"), WallTime()); }
  PrefixMetrics Of(Prefix prefix) { return Report().prefixes.at(prefix); }

  state::Driver d_;
  state::Client a_ = d_.Open();
  state::Client b_ = d_.Open();
  HoldMonitor monitor_{{"jobs/daily/", "jobs/"}, {}, raft::Index{0}};
};

TEST_F(MonitoredHolds, ANameCountsForItsLongestPrefix) {
  for (const char* const name :
       {"a", "jobs", "jobs/", "jobs/a", "jobs/daily/a", "jobs/z", "z", "\xff"}) {
    d_.Release(a_, name, d_.Lock(a_, name).token);
    MeasureLastEntry();
  }
  EXPECT_EQ(Of(kOthers).holds.counts[0], 4U);
  EXPECT_EQ(Of(kJobs).holds.counts[0], 3U);
  EXPECT_EQ(Of(kDailyJobs).holds.counts[0], 1U);
}

TEST_F(MonitoredHolds, AWaitCountsOnceForTheNameThatBlockedIt) {
  const FencingToken token = d_.Lock(a_, "jobs/a").token;
  d_.At(100);
  d_.Ask(b_, {{"a"}, {"jobs/a"}, {"z"}}, state::kWaitForever);
  d_.At(400);
  d_.Release(a_, "jobs/a", token);
  MeasureLastEntry();
  EXPECT_EQ(Of(kJobs).holds.sum_ms, 400U);
  EXPECT_EQ(Of(kJobs).waits.sum_ms, 300U);
  EXPECT_THAT(Of(kOthers).waits.counts, ::testing::Each(0U));

  const Sequence abandoned = d_.Queue(a_, "jobs/a");
  d_.At(450);
  d_.Cancel(a_, abandoned);
  MeasureLastEntry();
  EXPECT_EQ(Of(kJobs).waits.sum_ms, 350U);
}

TEST_F(MonitoredHolds, TheNextOldestHoldReplacesAnEndedOneWithoutAScan) {
  const FencingToken token = d_.Lock(a_, "jobs/first").token;
  d_.At(100);
  d_.Lock(a_, "jobs/second");
  Step();
  d_.TickAt(500);
  EXPECT_EQ(Of(kJobs).oldest_hold_ms, 500U);
  d_.Release(a_, "jobs/first", token);
  d_.Lock(a_, "reuses the slot");
  EXPECT_EQ(Of(kJobs).oldest_hold_ms, 400U);
  EXPECT_EQ(Report().longest_holds.size(), 1U);
  monitor_.OnStateReplaced();
  EXPECT_EQ(Report().longest_holds.size(), 0U);
}

TEST_F(MonitoredHolds, DelayedAndReservedNamesAreNotHeld) {
  state::Acquire acquire = state::Driver::AcquireCommand(a_.NextHead(), "jobs/done");
  state::HoldExtras extras;
  extras.at_least_ms = 5'000;
  acquire.spec.more = extras;
  d_.Release(a_, "jobs/done", state::Driver::AcquireOf(d_.Do(acquire)).grant.token);
  d_.Ask(b_, {{"jobs/a"}, {"jobs/done"}}, state::kWaitForever);
  d_.TickAt(500);
  EXPECT_EQ(Step(), 3U);  // Parsing the delayed name counts as one more hold.
  EXPECT_EQ(Of(kJobs).oldest_hold_ms, 0U);
  EXPECT_EQ(Of(kJobs).held_locks, 0U);
  EXPECT_EQ(Of(kJobs).waiters, 1U);
}

TEST_F(MonitoredHolds, EachLockCountsOnceWithItsWaiters) {
  d_.Lock(a_, "other");
  d_.Lock(a_, "jobs/a");
  d_.Ask(a_, {{"jobs/b", LockMode::kShared}});
  d_.Ask(b_, {{"jobs/b", LockMode::kShared}});
  for (const char* name : {"jobs/a", "jobs/b", "jobs/b"}) d_.Queue(b_, name);
  Step();
  EXPECT_EQ(Of(kJobs).held_locks, 2U);
  EXPECT_EQ(Of(kJobs).waiters, 3U);
  EXPECT_EQ(Of(kOthers).held_locks, 1U);
  EXPECT_EQ(Of(kOthers).waiters, 0U);
}

TEST_F(MonitoredHolds, ManyHoldsTakeBoundedStepsAndHideNoOtherPrefix) {
  for (size_t first = 0; first < HoldMonitor::kHoldsPerStep; first += 128) {
    std::vector<state::Claim> claims(128);
    for (size_t i = 0; i < claims.size(); ++i) claims[i].name = absl::StrCat(10'000 + first + i);
    d_.Ask(a_, claims);
  }
  d_.Lock(a_, "jobs/older");
  d_.Lock(a_, "jobs/newer");
  EXPECT_EQ(Step(), HoldMonitor::kHoldsPerStep);
  EXPECT_EQ(monitor_.Scan(LocalTime(), d_.db().tables()), 0U);
  EXPECT_EQ(Step(), 2U);
  const std::vector<LongHold> longest = Report().longest_holds;
  ASSERT_EQ(longest.size(), HoldMonitor::kHoldsKept + 1);
  EXPECT_LT(longest.front().name, "10128");
  EXPECT_EQ(longest.back().name, "jobs/older");
}

TEST_F(MonitoredHolds, LeadersWithAValueHideNoOtherHold) {
  for (int i = 0; i < 15; ++i) LockWith(absl::StrCat("leader/", i), "10.0.0.1:80", 0);
  d_.Lock(a_, "backup");
  Pass();
  const std::vector<LongHold> longest = Report().longest_holds;
  ASSERT_EQ(longest.size(), HoldMonitor::kHoldsKept + 1);
  EXPECT_EQ(longest.back().name, "backup");
}

TEST_F(MonitoredHolds, NoLeaderHidesAKnownJob) {
  for (int i = 0; i < 15; ++i) {
    LockWith(absl::StrCat("leader/", i), "10.0.0.1:80", 0);
    d_.Lock(a_, absl::StrCat("silent-leader/", i));
  }
  Mark("report-", 1);
  d_.Lock(a_, "report-10000");
  Pass();
  Pass();
  const std::vector<LongHold> longest = Report().longest_holds;
  ASSERT_EQ(longest.size(), 2 * HoldMonitor::kHoldsKept + 1);
  EXPECT_EQ(longest.back().name, "report-10000");
}

TEST_F(MonitoredHolds, ManyJobsTakeBoundedStepsAndMemory) {
  Mark("job-", HoldMonitor::kJobsKept + 1);
  EXPECT_LT(Step(), HoldMonitor::kHoldsPerStep + 10);
  EXPECT_EQ(Jobs().all, nullptr);
  Pass();
  EXPECT_EQ(Jobs().readable.size(), HoldMonitor::kJobsKept);
  EXPECT_FALSE(Jobs().is_complete);
}

TEST_F(MonitoredHolds, LongMarkersShortenAStep) {
  Mark(std::string(1'000, '/'), 32);
  EXPECT_GE(Step(), HoldMonitor::kHoldsPerStep);
  EXPECT_EQ(Jobs().all, nullptr);
  Pass();
  EXPECT_EQ(Jobs().readable.size(), 32U);
}

// The web UI subtracts this count from that of all holds.
TEST_F(MonitoredHolds, EachClosedOrRestoredHoldCountsAsDelayed) {
  state::HoldExtras extras;
  extras.at_least_ms = 5'000;
  for (int i = 0; i < 3; ++i) {
    const state::Acquire acquire{a_.NextHead(), "rate", {0, LockMode::kShared, extras}, 0};
    d_.Release(a_, "rate", state::Driver::AcquireOf(d_.Do(acquire)).grant.token);
  }
  d_.Lock(a_, "held");
  Pass();
  EXPECT_EQ(Report().delayed_locks, 3u);
  EXPECT_EQ(Report().longest_holds.size(), 1u);
  d_.db().PrepareRefounding();
  Pass();
  EXPECT_EQ(Report().delayed_locks, 4u);
  EXPECT_TRUE(Report().longest_holds.empty());
  EXPECT_EQ(d_.db().lock_count(), 4u);
}

}  // namespace
}  // namespace lockd::node
