// A daily job: cron starts this program on every machine, and only one of them runs the job.
//
//   0 3 * * *  once_a_day [--endpoints host:port,...] [--lock NAME]
#include <chrono>
#include <iostream>

#include "client/examples/arguments.h"

#include <lockd/run_once.h>

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client({.endpoints = arguments.endpoints});
  const auto job = [](const lockd::DistributedLock& lock) {
    std::cout << "writing today's report, token " << lock.token() << '\n';
    return true;  // false reports a failure
  };
  // The period is less than a day, because tomorrow's start may be slightly earlier than today's.
  const lockd::RunOnceResult result =
      lockd::RunOnce(client, arguments.lock + "/report", std::chrono::hours(23), job);
  std::cout << result.message << '\n';
  switch (result.status) {
    case lockd::RunOnceStatus::kDone:
    case lockd::RunOnceStatus::kAlreadyDone:
    case lockd::RunOnceStatus::kRunsElsewhere:
      return 0;
    case lockd::RunOnceStatus::kFailed:
    case lockd::RunOnceStatus::kCutOff:
    case lockd::RunOnceStatus::kUnavailable:
      break;
  }
  return 1;
}
