// e2e_crowd is a test client that opens many sessions. It takes its TLS settings from the
// environment, and executes commands from standard input.
//
//   e2e_crowd ENDPOINTS NAME SESSIONS standby|alone
//           prints  opened
//   lock    prints  locked      each session has acquired its own lock
//   ask     prints  served N    N sessions were told that another session's lock is busy
//   look    prints  held N
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <iostream>
#include <latch>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace {

using namespace std::chrono_literals;

// All sessions send their requests concurrently.
size_t CountServed(const std::vector<lockd::BlockingSession>& sessions, const std::string& name) {
  std::atomic<size_t> served = 0;
  const auto answered = std::make_shared<std::latch>(static_cast<ptrdiff_t>(sessions.size()));
  for (size_t i = 0; i < sessions.size(); ++i) {
    sessions[i].async().Acquire(absl::StrCat(name, (i + 1) % sessions.size()),
                                {.wait = lockd::kTry},
                                [&served, answered](const lockd::AcquireResult& result) {
                                  if (result.status == lockd::AcquireStatus::kBusy) ++served;
                                  answered->count_down();
                                });
  }
  answered->wait();
  return served;
}

}  // namespace

int main(int argc, char** argv) {
  size_t count = 0;
  if (argc != 5 || !absl::SimpleAtoi(argv[3], &count)) {
    std::cerr << "usage: e2e_crowd ENDPOINTS NAME SESSIONS standby|alone\n";
    return 2;
  }
  const std::string name = argv[2];
  lockd::BlockingClient client({.endpoints = lockd::EndpointsFrom(argv[1]),
                                .tls = lockd::TlsFrom(),
                                .standby_connections = std::string(argv[4]) == "standby"});
  std::vector<lockd::BlockingSession> sessions;
  while (sessions.size() < count) {
    auto session = client.OpenSession({.ttl = 30s, .operation_timeout = 30s});
    if (!session.ok()) {
      std::cerr << session.status() << '\n';
      return 1;
    }
    sessions.push_back(*std::move(session));
  }
  std::cout << "opened" << std::endl;

  std::vector<lockd::DistributedLock> locks;
  for (std::string line; std::getline(std::cin, line);) {
    if (line == "lock") {
      for (const lockd::BlockingSession& session : sessions) {
        locks.push_back(session.Acquire(absl::StrCat(name, locks.size())).lock);
      }
      std::cout << "locked" << std::endl;
    } else if (line == "ask") {
      const size_t served = CountServed(sessions, name);
      std::cout << "served " << served << std::endl;
    } else if (line == "look") {
      const auto is_held = [](const lockd::DistributedLock& lock) { return lock.held(); };
      std::cout << "held " << std::count_if(locks.begin(), locks.end(), is_held) << std::endl;
    }
  }
  return 0;
}
