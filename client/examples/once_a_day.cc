// A daily job: cron starts this program on every machine, and only one of them runs the job.
//
//   0 5 * * *  once_a_day [--endpoints host:port,...] [--lock NAME]
#include <array>
#include <chrono>
#include <ctime>
#include <iostream>
#include <string>

#include "client/examples/arguments.h"

#include <lockd/run_once.h>

namespace {

std::string LocalDate() {
  const std::time_t now = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  std::tm local{};
  std::array<char, 16> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%F", localtime_r(&now, &local))};
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  const auto job = [](const lockd::DistributedLock& lock, const std::string& period) {
    std::cout << "writing today's report (" << period << "), token " << lock.token() << '\n';
    return true;  // false reports a failure
  };
  const lockd::PeriodResult result =
      lockd::RunOncePerPeriod(client, arguments.lock + "/report",
                              {.period = LocalDate(), .keep = std::chrono::hours(72)}, job);
  std::cout << result.message << '\n';
  return result.is_done() ? 0 : 1;
}
