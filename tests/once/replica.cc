// A replica in C++. replicas.py describes its input and output.
#include <array>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>

#include <lockd/run_once.h>

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  using std::chrono::milliseconds;
  constexpr std::array kWords = {"ran",  "failed", "unmarked",    "done",
                                 "busy", "late",   "unavailable", "refused"};
  lockd::BlockingClient client({.endpoints = lockd::EndpointsFrom("")});
  const auto job = [](const lockd::DistributedLock& lock, const std::string& period) {
    std::cout << "start " << period << ' ' << lock.token() << std::endl;
    std::string reply;
    std::cin >> reply;
    if (reply == "abort") throw std::runtime_error(reply);
    return reply == "ok";
  };
  std::string key;
  for (int64_t every = 0, keep = 0, wait = 0; std::cin >> key >> every >> keep >> wait;) {
    const lockd::PeriodOptions options{.every = milliseconds(every),
                                       .period = every == 0 ? key : "",
                                       .keep = milliseconds(keep),
                                       .wait = milliseconds(wait),
                                       .session = {.ttl = milliseconds(std::stoi(argv[1]))}};
    try {
      const lockd::PeriodResult result = lockd::RunOncePerPeriod(client, "job", options, job);
      std::cout << kWords.at(static_cast<size_t>(result.status));
      if (result.status == lockd::PeriodStatus::kTooLate) std::cout << ' ' << result.message;
      std::cout << std::endl;
    } catch (const std::runtime_error&) {
      std::cout << "failed" << std::endl;
    }
  }
}
