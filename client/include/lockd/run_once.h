// RunOncePerPeriod runs a scheduled job on one of the replicas that start it. It shares its markers
// with `lockctl once` and the other languages (docs/scheduled-jobs.md).
//
//   const lockd::PeriodResult result = lockd::RunOncePerPeriod(
//       client, "report", {.period = scheduled_date, .keep = 72h},
//       [](const lockd::DistributedLock& lock, const std::string& period) {
//         return WriteReport(period, lock.token());  // false means failure
//       });
//   if (!result.is_done()) std::cerr << result.message << '\n';
//
// RunOnce only limits how often a job runs. It counts cluster time, which stands still during an
// outage, so it can skip a job that is due. The rest of this comment describes RunOnce.
//
// After a run, the job does not run again until `period` has passed since its start. Choose a
// period slightly shorter than the schedule, such as 23h for a daily job. Clocks differ, and a
// start that is a moment too early gets kAlreadyDone.
//
// A run is cut off if its machine dies, or cannot reach the cluster for longer than the session's
// TTL. It is then unknown how much of the job was done. RunOnceOptions::until_done decides what
// happens after a run that was cut off or has failed:
//
//   until_done            for the rest of the period             the job runs
//   false (the default)   every caller gets kAlreadyDone         at most once
//   true                  the next caller runs the job again     until it succeeds
//
// With `until_done`, schedule the program more often than the job, such as every 10 minutes.
//
// From a shell, `lockctl lock NAME --try --at-least 23h -- COMMAND` works like RunOnce without
// `until_done`.
//
// Threading: any. The job runs in the calling thread.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/options.h>

namespace lockd {

// Set either `every`, or `period` and `keep`.
struct PeriodOptions {
  // Periods are counted in UTC from the epoch. A call just before a period sleeps until its start.
  std::chrono::milliseconds every{0};
  std::string period{};  // a key of your own, such as the scheduled date
  // How long the cluster remembers that the period is done: by default three periods, at most 31 days.
  std::chrono::milliseconds keep{0};
  // How long to wait for another run or for the cluster. The default is `keep`.
  std::optional<std::chrono::milliseconds> wait{};
  std::chrono::milliseconds max_hold{0};    // as in AcquireOptions, for the job's lock
  std::chrono::milliseconds lock_delay{0};  // likewise
  SessionOptions session{};
};

enum class PeriodStatus : uint8_t {
  // The job ran in this process:
  kRan,
  kFailed,    // it returned false, so the period stays due
  kUnmarked,  // the lock was lost or the marker could not be written, so it may run again
  // The job did not run in this process:
  kAlreadyDone,
  kRunsElsewhere,  // another run has outlasted `wait`
  kTooLate,        // the marker may have expired during the wait, or this host's clock is wrong
  kUnavailable,    // the request failed or was cancelled, or the cluster stopped replying
  kRefused,        // an argument is invalid, or the policy denies the request
};

struct PeriodResult {
  [[nodiscard]] bool is_done() const {
    return status == PeriodStatus::kRan || status == PeriodStatus::kAlreadyDone;
  }

  PeriodStatus status = PeriodStatus::kUnavailable;
  std::string message{};  // human-readable
};

using PeriodJob = std::function<bool(const DistributedLock& lock, const std::string& period)>;

// Waits for the lock `name` and runs the job, unless the period is already done. A long job should
// return when `lock.lost()` is stopped. `stop` ends only the wait.
[[nodiscard]] PeriodResult RunOncePerPeriod(BlockingClient& client, const std::string& name,
                                            const PeriodOptions& options, const PeriodJob& job,
                                            const std::stop_token& stop = {});

struct RunOnceOptions {
  bool until_done = false;  // see above
  SessionOptions session{};
};

enum class RunOnceStatus : uint8_t {
  // The job ran in this process:
  kDone,
  kFailed,  // the job returned false
  kCutOff,  // the lock was lost, or the run was not recorded; `until_done` may repeat the job
  // The job did not run in this process:
  kAlreadyDone,
  kRunsElsewhere,  // at `owner_id`
  kUnavailable,    // the request failed or was cancelled; see `message`
};

struct RunOnceResult {
  RunOnceStatus status = RunOnceStatus::kUnavailable;
  std::string owner_id{};  // set with kRunsElsewhere
  std::string message{};   // human-readable
};

// Runs the job, unless it is running now or has run in this period. With `until_done`, only a
// successful run counts. Never waits for another run. `period` must be between 1 ms and 31 days. A
// long job should return when `lock.lost()` is stopped, because another run may then start.
[[nodiscard]] RunOnceResult RunOnce(BlockingClient& client, const std::string& name,
                                    std::chrono::milliseconds period,
                                    const std::function<bool(const DistributedLock& lock)>& job,
                                    const RunOnceOptions& options = {});
// If `stop` is requested before the lock is granted, the job does not run, and the result is
// kUnavailable. A later stop request does not interrupt the job.
[[nodiscard]] RunOnceResult RunOnceOrStop(
    BlockingClient& client, const std::string& name, std::chrono::milliseconds period,
    const std::function<bool(const DistributedLock& lock)>& job, const RunOnceOptions& options,
    const std::stop_token& stop);

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_
