// Jobs that run once in a period, against one real node.
#include <lockd/run_once.h>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <sstream>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "client/api/period.h"
#include "tests/client/loopback_node.h"
#include "tests/client/other_process.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class Once : public ::testing::TestWithParam<bool> {
 protected:
  RunOnceResult Run(bool is_success, std::chrono::milliseconds period = 1h) {
    const auto job = [&](const DistributedLock& lock) {
      EXPECT_TRUE(lock.held());
      ++runs_;
      return is_success;
    };
    return RunOnce(client_, "report", period, job, {.until_done = GetParam()});
  }

  LoopbackNode node_;
  BlockingClient client_{At(node_)};
  int runs_ = 0;
};

INSTANTIATE_TEST_SUITE_P(UntilDone, Once, ::testing::Bool());

TEST_P(Once, AJobThatIsDoneDoesNotRunAgainInItsPeriod) {
  EXPECT_EQ(Run(true).message, "done");
  const RunOnceResult second = Run(true);
  EXPECT_EQ(second.status, RunOnceStatus::kAlreadyDone);
  EXPECT_EQ(second.message, "already done");
  EXPECT_EQ(runs_, 1);
}

TEST(PeriodKey, OneThatWouldNeverChangeIsRefused) {
  std::ifstream table("tests/once/period_keys.txt");
  ASSERT_TRUE(table.is_open());
  for (std::string line; std::getline(table, line);) {
    if (line.starts_with('#')) continue;
    std::string key;
    std::string result;
    std::istringstream(line) >> key >> result;
    const absl::Status status = internal::Period::Make("report", 0h, key, 72h).status();
    const std::string outcome = status.ok() ? "accepted" : std::string(status.message());
    EXPECT_NE(outcome.find(result), std::string::npos) << key << ": " << outcome;
  }
}

TEST(PeriodKey, OneWithThePartOfAMarkerRunsWithAWarning) {
  const LoopbackNode node;
  ClientOptions options = At(node);
  std::string warned;
  options.quiet = false;
  options.on_warning = [&](const std::string& text) { warned += text; };
  BlockingClient client(options);
  const PeriodResult result = RunOncePerPeriod(client, "report", {.period = "done/1", .keep = 72h},
                                               [](const auto&...) { return true; });
  EXPECT_NE(warned.find("under another job"), std::string::npos);
  EXPECT_EQ(result.status, PeriodStatus::kRan);
}

TEST_P(Once, ItRunsAgainInTheNextPeriod) {
  EXPECT_EQ(Run(true, 100ms).status, RunOnceStatus::kDone);
  const absl::StatusOr<BlockingSession> session = client_.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult opened = session->Acquire("report", {.wait = 20s});
  ASSERT_TRUE(opened.granted()) << opened.ToStatus();
  session->Release(std::move(opened.lock));
  EXPECT_EQ(Run(true).status, RunOnceStatus::kDone);
}

TEST_P(Once, OthersAreToldWhereItRuns) {
  RunOnceResult other;
  const auto job = [&](const DistributedLock&) {
    other = Run(true);
    return true;
  };
  const RunOnceOptions options{.until_done = GetParam(), .session = {.owner_id = "host-a"}};
  EXPECT_EQ(RunOnce(client_, "report", 1h, job, options).status, RunOnceStatus::kDone);
  EXPECT_EQ(other.status, RunOnceStatus::kRunsElsewhere);
  EXPECT_EQ(other.owner_id, "host-a");
  EXPECT_EQ(other.message, "already running at host-a");
  EXPECT_EQ(runs_, 0);
}

TEST_P(Once, AJobThatHasFailedRunsAgainUntilItIsDone) {
  EXPECT_EQ(Run(false).status, RunOnceStatus::kFailed);
  EXPECT_EQ(Run(true).status, GetParam() ? RunOnceStatus::kDone : RunOnceStatus::kAlreadyDone);
  EXPECT_EQ(Run(true).status, RunOnceStatus::kAlreadyDone);
}

TEST_P(Once, AJobThatHasLostItsLockIsNotMarkedAsDone) {
  const auto job = [&](const DistributedLock& lock) {
    const absl::StatusOr<UnlockRecord> unlocked = client_.Unlock("report");
    EXPECT_TRUE(unlocked.ok()) << unlocked.status();
    while (lock.held()) std::this_thread::yield();  // until the client learns of the unlock
    return true;
  };
  const RunOnceResult cut_off = RunOnce(client_, "report", 1h, job, {.until_done = GetParam()});
  EXPECT_EQ(cut_off.status, RunOnceStatus::kCutOff) << cut_off.message;
  EXPECT_EQ(Run(true).status, RunOnceStatus::kDone);  // the unlock has also ended the delay
}

TEST_P(Once, NothingRunsWithoutTheCluster) {
  EXPECT_EQ(Run(true, 0ms).message, "period must be between 1 ms and 31 days");
  node_.Freeze();
  const auto job = [&](const DistributedLock&) { return ++runs_ > 0; };
  const RunOnceResult result =
      RunOnce(client_, "report", 1h, job,
              {.until_done = GetParam(), .session = {.operation_timeout = 100ms}});
  EXPECT_EQ(result.status, RunOnceStatus::kUnavailable);
  EXPECT_FALSE(result.message.empty());
  EXPECT_EQ(runs_, 0);
}

class OnceThatIsCutOff : public ::testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(UntilDone, OnceThatIsCutOff, ::testing::Bool());

TEST_P(OnceThatIsCutOff, RunsAgainUntilItIsDone) {
  OtherProcess other([](const std::string& address) {
    BlockingClient client(ClientOptions{.endpoints = {address}});
    const auto job = [](const DistributedLock&) -> bool { _exit(7); };
    (void)RunOnce(client, "report", 1h, job, {.until_done = GetParam(), .session = {.ttl = 1s}});
  });
  LoopbackNode node;
  int status = 0;
  const pid_t child = other.Start(node.address());
  ASSERT_EQ(waitpid(child, &status, 0), child);
  ASSERT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 7) << status;

  BlockingClient client(At(node));
  const auto run = [&client] {
    return RunOnce(client, "report", 1h, [](const DistributedLock&) { return true; },
                   {.until_done = GetParam()})
        .status;
  };
  RunOnceStatus next = run();
  EXPECT_EQ(next, RunOnceStatus::kRunsElsewhere);  // as far as the cluster knows
  while (next == RunOnceStatus::kRunsElsewhere) next = run();
  EXPECT_EQ(next, GetParam() ? RunOnceStatus::kDone : RunOnceStatus::kAlreadyDone);
}

TEST(PeriodOfACall, FollowsTheSharedTable) {
  using std::chrono::milliseconds;
  std::ifstream table("tests/once/periods.txt");
  ASSERT_TRUE(table.is_open());
  for (std::string line; std::getline(table, line);) {
    if (line.starts_with('#')) continue;
    int64_t every = 0, clock = 0, early = 0, keep = 0;
    std::string key;
    ASSERT_TRUE(std::istringstream(line) >> every >> clock >> key >> early >> keep) << line;
    const std::chrono::system_clock::time_point now{milliseconds(clock)};
    const internal::Period period =
        internal::Period::Make("job", milliseconds(every), "", 0ms, now).value();
    EXPECT_EQ(period.key, key) << line;
    EXPECT_EQ(period.starts_in.count(), early) << line;
    EXPECT_EQ(period.keep.count(), keep) << line;
  }
}

// tests/once has the rules that all languages share.
class OncePerPeriod : public ::testing::Test {
 protected:
  static bool Succeed(const DistributedLock&, const std::string&) { return true; }

  PeriodStatus Run(const PeriodJob& job = Succeed, const std::stop_token& stop = {}) {
    return RunOncePerPeriod(client_, "report", options_, job, stop).status;
  }

  bool IsRunning() {
    const LockRecord lock = client_.GetLock("report").value();
    return !lock.holders.empty() && !lock.holders.front().is_closed;
  }

  PeriodStatus OutlastMaxHold() {
    options_.max_hold = 2s;
    const auto hang = [&](const DistributedLock&, const std::string&) {
      while (IsRunning()) std::this_thread::yield();
      return true;
    };
    const PeriodStatus status = Run(hang);
    options_.max_hold = 0s;
    return status;
  }

  LoopbackNode node_;
  BlockingClient client_{At(node_)};
  PeriodOptions options_{.period = "p", .keep = 1h};
  std::stop_source stop_;
};

TEST_F(OncePerPeriod, StopEndsTheWaitForAnotherRun) {
  const auto fail_after_stopping_a_waiter = [&](const DistributedLock&, const std::string&) {
    const std::jthread waiter([&](const std::stop_token& stop) {
      EXPECT_EQ(Run(Succeed, stop), PeriodStatus::kUnavailable);
    });
    while (client_.GetLock("report").value().waiters == 0) std::this_thread::yield();
    return false;
  };
  EXPECT_EQ(Run(fail_after_stopping_a_waiter), PeriodStatus::kFailed);
  EXPECT_EQ(Run(), PeriodStatus::kRan);
}

TEST_F(OncePerPeriod, StopEndsTheWaitForTheCluster) {
  node_.Freeze();
  stop_.request_stop();
  EXPECT_EQ(Run(Succeed, stop_.get_token()), PeriodStatus::kUnavailable);
}

TEST_F(OncePerPeriod, StopDuringTheJobDoesNotPreventTheMarker) {
  const auto job = [&](const DistributedLock&, const std::string&) { return stop_.request_stop(); };
  EXPECT_EQ(Run(job, stop_.get_token()), PeriodStatus::kRan);
  EXPECT_EQ(Run(), PeriodStatus::kAlreadyDone);
}

TEST_F(OncePerPeriod, AJobThatOutlastsMaxHoldStaysDue) {
  EXPECT_EQ(OutlastMaxHold(), PeriodStatus::kUnmarked);
  EXPECT_EQ(Run(), PeriodStatus::kRan);
}

TEST_F(OncePerPeriod, LockDelayAppliesOnlyToTheLockOfTheJob) {
  options_.lock_delay = 1h;
  options_.wait = kTry;
  EXPECT_EQ(OutlastMaxHold(), PeriodStatus::kUnmarked);
  EXPECT_EQ(Run(), PeriodStatus::kRunsElsewhere);
  EXPECT_TRUE(client_.GetLock("report/done/p").value().holders.empty());
}

}  // namespace
}  // namespace lockd
