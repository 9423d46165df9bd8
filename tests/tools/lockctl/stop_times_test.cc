#include "tools/lockctl/lock/stop_times.h"

#include <gtest/gtest.h>

#include "tools/lockctl/call.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {
namespace {

using std::chrono::seconds;

BootClock::time_point At(int64_t s) {
  return BootClock::time_point(seconds(s));
}

TEST(StopTimes, TermComesAtHalfAndKillAtThreeQuartersOfWhatRemains) {
  const StopTimes times = ComputeStopTimes(At(100), At(108));
  EXPECT_EQ(times.term, At(104));
  EXPECT_EQ(times.kill, At(106));
}

TEST(StopTimes, AnAnswerPostponesBoth) {
  const StopTimes before = ComputeStopTimes(At(100), At(108));
  const StopTimes after = ComputeStopTimes(At(103), At(111));
  EXPECT_GT(after.term, before.term);
  EXPECT_GT(after.kill, before.kill);
}

// The deadline of a maximum hold stands, whatever the cluster answers: each answer moves TERM
// closer to it, and never beyond.
TEST(StopTimes, ADeadlineThatStandsIsNotOverrun) {
  for (int64_t answer = 100; answer <= 120; ++answer) {
    const StopTimes times = ComputeStopTimes(At(answer), At(108));
    EXPECT_LE(times.term, times.kill);
    EXPECT_LE(times.kill, At(108));
  }
}

TEST(StopTimes, MaxHoldLeavesTheCommandKillAfterToCleanUp) {
  const std::chrono::milliseconds margin(250);
  const StopTimes times = MaxHoldStopTimes(At(10), At(20), seconds(20), seconds(3));
  EXPECT_EQ(times.kill, At(20) - margin);
  EXPECT_EQ(times.term, At(17) - margin);
}

TEST(StopTimes, MaxHoldStopsTheCommandLateIfKillAfterIsAbsentOrDoesNotFit) {
  for (const seconds kill_after : {seconds(0), seconds(3'600), seconds(4'000)}) {
    const StopTimes times = MaxHoldStopTimes(At(3'596), At(3'600), seconds(3'600), kill_after);
    EXPECT_EQ(times.term, At(3'598));
    EXPECT_EQ(times.kill, At(3'599));
  }
}

TEST(StopTimes, MaxHoldSignalsComeInOrderAndWithinTheHold) {
  for (std::chrono::milliseconds hold(1); hold < seconds(5'000); hold *= 2) {
    for (const int64_t kill_after : {0, 1, 100, 1'000, 3'600'000}) {
      const StopTimes times =
          MaxHoldStopTimes(At(0), At(0) + hold, hold, std::chrono::milliseconds(kill_after));
      EXPECT_GT(times.term, At(0));
      EXPECT_LE(times.term, times.kill);
      EXPECT_LE(times.kill, At(0) + hold);
    }
  }
}

TEST(StopTimes, TheDefaultsOutlastThreeSecondsOfSilenceAndAFailoverAtEveryPhase) {
  using std::chrono::milliseconds;
  const SessionFlags defaults = LockArguments().session;
  const BootClock::time_point renewed = At(100);
  const BootClock::time_point deadline = renewed + std::min(defaults.ttl, defaults.grace);
  for (milliseconds phase(0); phase <= KeepAliveInterval(defaults.ttl); ++phase) {
    // The last answered ping is as old as the renewal, or as new as the silence.
    for (const BootClock::time_point last_answer : {renewed, renewed + phase}) {
      ASSERT_GE(ComputeStopTimes(last_answer, deadline).term, renewed + phase + milliseconds(4'500))
          << phase.count();
    }
  }
}

TEST(StopTimes, ALongerTtlOutlastsALongerOutageAtEveryPhase) {
  for (const std::chrono::seconds ttl : {std::chrono::seconds(24), std::chrono::seconds(600)}) {
    EXPECT_GE(ComputeStopTimes(At(100), At(100) + ttl).term - KeepAliveInterval(ttl),
              At(100) + ttl * 4 / 10);
  }
}

TEST(StopTimes, ALostLockIsOverdue) {
  const StopTimes times = ComputeStopTimes(At(100), BootClock::time_point());
  EXPECT_LT(times.kill, At(1));
}

TEST(LockctlExitStatus, SaysWhetherTheClusterWasReached) {
  EXPECT_EQ(ReadExitStatus(absl::OkStatus()), 0);
  EXPECT_EQ(ReadExitStatus(absl::UnavailableError("")), 3);
  EXPECT_EQ(ReadExitStatus(absl::DeadlineExceededError("")), 3);
  EXPECT_EQ(ReadExitStatus(absl::InvalidArgumentError("")), 4);
  EXPECT_EQ(ReadExitStatus(absl::ResourceExhaustedError("")), 4);
}

}  // namespace
}  // namespace lockd::lockctl
