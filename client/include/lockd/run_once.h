// RunOnce runs a job on only one of the machines on which cron starts it.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420", "node-b:7420", "node-c:7420"}});
//   const lockd::RunOnceResult result =
//       lockd::RunOnce(client, "nightly-report", 23h, [](const lockd::DistributedLock& lock) {
//         return WriteReport(lock.token());                         // false means failure
//       });
//   std::cout << result.message << '\n';  // "done", "already running at host-b:4711", ...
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
// `until_done`. Both need a cluster at feature level 2 (lock_mode.h).
//
// Threading: any. The job runs in the calling thread.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/options.h>

namespace lockd {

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
