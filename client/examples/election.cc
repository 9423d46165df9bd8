// A leader election: each candidate offers its address, and any client can look up the leader's.
// server.cc has an election in a coroutine.
//
//   election [--endpoints host:port,...] [--lock NAME]
#include <chrono>
#include <iostream>
#include <optional>
#include <stop_token>
#include <string>

#include "client/examples/arguments.h"

#include <lockd/leader_election.h>

namespace {

// Looks up the leader. The caller need not be a candidate.
std::string FindLeader(const lockd::LeaderElection& election) {
  const absl::StatusOr<std::optional<lockd::HoldRecord>> leader = election.Leader();
  if (!leader.ok()) return std::string(leader.status().message());
  return leader->has_value() ? "the leader is at " + (*leader)->value : "there is no leader";
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  lockd::LeaderElection election(client, arguments.lock, {.value = "10.0.0.1:8080"});
  std::cout << FindLeader(election) << '\n';

  int steps = 0;
  const auto step = [&](const lockd::DistributedLock& lead, const std::stop_token& /*over*/) {
    std::cout << "step " << ++steps << ", token " << lead.token() << ": " << FindLeader(election)
              << '\n';
    if (steps == 1) election.Proclaim("10.0.0.1:8081");  // publishes a new port
    return steps < 3;                                    // false resigns
  };
  const absl::Status ended = election.Run(std::chrono::milliseconds(10), step);
  std::cout << FindLeader(election) << '\n';
  if (!ended.ok()) std::cerr << "election: " << ended << '\n';
  return ended.ok() ? 0 : 1;
}
