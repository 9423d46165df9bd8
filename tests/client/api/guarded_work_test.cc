// Tests the calls that run a function of the program under a lock, and what they report.
#include <gtest/gtest.h>

#include <chrono>
#include <stop_token>

#include <lockd/leader_election.h>
#include <lockd/run_once.h>
#include <lockd/run_while_held.h>
#include "tests/client/blocking_fixture.h"
#include "tests/client/captured_stderr.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class GuardedWork : public BlockingFixture {
 protected:
  // Revokes the lock, and expects that it does not pass on yet.
  bool Revoke(const DistributedLock& lock) {
    EXPECT_TRUE(observer_.Unlock(lock.name()).ok());
    cluster_.Advance(5s);
    EXPECT_FALSE(lock.held());
    EXPECT_EQ(rival_.Acquire(lock.name(), kTry).status, AcquireStatus::kBusy);
    return true;
  }

  const PeriodOptions period_{.period = "today", .keep = 1h};
};

TEST_F(GuardedWork, ARevocationEndsRunWhileHeldAndWaitsForTheRelease) {
  AcquireResult result = client_->OpenSession()->Acquire("a");
  EXPECT_FALSE(
      RunWhileHeld(result.lock, 1s, [&](const std::stop_token&) { return Revoke(result.lock); }));
  EXPECT_FALSE(IsUnused("a"));
  result.lock.Reset();
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(GuardedWork, AfterRunWhileHeldAClientsHoldStillWaitsForItsRelease) {
  const AcquireResult result = client_->Acquire("a");
  EXPECT_FALSE(
      RunWhileHeld(result.lock, 1s, [&](const std::stop_token&) { return Revoke(result.lock); }));
  EXPECT_FALSE(IsUnused("a"));
}

TEST_F(GuardedWork, ARevocationWaitsForAScheduledJob) {
  const auto job = [this](const DistributedLock& lock, auto&&...) { return Revoke(lock); };
  EXPECT_EQ(RunOncePerPeriod(*client_, "a", period_, job).status, PeriodStatus::kUnmarked);
  EXPECT_TRUE(IsUnused("a"));
  EXPECT_EQ(RunOnce(*client_, "b", 1h, job, {.until_done = true}).status, RunOnceStatus::kCutOff);
  EXPECT_TRUE(IsUnused("b"));
}

TEST_F(GuardedWork, AScheduledJobWarnsWhileItRetriesItsMarker) {
  const CapturedStderr errors;
  const auto job = [this](auto&&...) {
    cluster_.SetUnreachable(true);
    return true;
  };
  EXPECT_EQ(RunOncePerPeriod(*client_, "a", period_, job).status, PeriodStatus::kUnmarked);
  EXPECT_EQ(errors.Count("cannot write the marker"), 1U);
}

TEST_F(GuardedWork, AnElectionWarnsOfAnUnconfirmedResignation) {
  const CapturedStderr errors;
  const auto step = [this](auto&&...) {
    cluster_.SetUnreachable(true);
    return false;
  };
  EXPECT_TRUE(LeaderElection(*client_, "a").Run(1s, step).ok());
  EXPECT_EQ(errors.Count("did not confirm the release"), 1U);
}

TEST_F(GuardedWork, TheEndOfAClientWarnsOnlyOfAnUnconfirmedRelease) {
  for (const bool is_unreachable : {false, true}) {
    const CapturedStderr errors;
    {
      BlockingClient client(cluster_.client_options());
      const AcquireResult result = client.Acquire("a");
      cluster_.SetUnreachable(is_unreachable);
    }
    EXPECT_EQ(errors.Count("a release is not confirmed"), is_unreachable ? 1U : 0U);
  }
}

}  // namespace
}  // namespace lockd
