// RunOnce: a job that cron starts on many machines, and that one of them does.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420", "node-b:7420", "node-c:7420"}});
//   const lockd::RunOnceResult result =
//       lockd::RunOnce(client, "nightly-report", 23h, [](const lockd::DistributedLock& lock) {
//         return WriteReport(lock.token());                         // false: it has failed
//       });
//   std::cout << result.message << '\n';  // "done", "already done", "runs now at host-b:4711", ...
//
// After a run, nobody runs the job again until `period` has passed since its beginning. Take a
// little less than the time between two starts, such as 23h for a daily job: clocks differ, and a
// start that comes a moment too early is told "already done".
//
// A run is cut off when its machine dies, or loses the cluster for longer than the time to live of
// the session. Nobody knows how much of the job is done then. So you decide what happens after a
// run that was cut off or has failed:
//
//   RunOnceOptions::until_done   in the rest of the period              so the job runs
//   false (the default)          all others are told "already done"     at most once
//   true                         the next one that comes runs it again  until it is done
//
// With `until_done`, let cron start it more often than it is to run, such as every 10 minutes.
//
// `lockctl lock NAME --try --at-least 23h -- COMMAND` is the same from a shell, without
// `until_done`. Needs a cluster at feature level 2 (lock_mode.h).
//
// Threading: any; the job runs in the calling thread.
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
  // The job has run here ...
  kDone,
  kFailed,  // and returned false
  kCutOff,  // and the lock was lost before its end; with `until_done` it may run again
  // ... or it has not:
  kAlreadyDone,
  kRunsElsewhere,  // at `owner_id`
  kUnavailable,    // the cluster could not be asked, or refused the request; `message` says why
};

struct RunOnceResult {
  RunOnceStatus status = RunOnceStatus::kUnavailable;
  std::string owner_id{};  // kRunsElsewhere
  std::string message{};   // for people
};

// Runs the job unless it has run in this period or runs now; never waits for another one.
// `period`: 1 ms to 31 days. A job that takes long is to end when a stop is requested of
// `lock.lost()`, because others may begin then. If `stop` is requested before the job starts, the
// result is kUnavailable. A stop does not interrupt the job.
[[nodiscard]] RunOnceResult RunOnce(BlockingClient& client, const std::string& name,
                                    std::chrono::milliseconds period,
                                    const std::function<bool(const DistributedLock& lock)>& job,
                                    const RunOnceOptions& options = {},
                                    const std::stop_token& stop = {});

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_RUN_ONCE_H_
