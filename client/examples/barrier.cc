// A barrier: no party continues until all have arrived. Here each party is a thread. In practice,
// they usually run on different machines.
//
//   barrier [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

constexpr uint64_t kParties = 3;
constexpr int kRounds = 2;

// Each party takes one permit of a semaphore, so all have arrived when all permits are taken. A
// party that sees this releases its permit and requests a shared lock, which waits for the
// remaining permits. A party that looks later no longer sees all permits taken, but it sees that
// waiting request, and so knows that all have arrived. Each round needs a name of its own.
bool PassBarrier(lockd::BlockingClient& client, const std::string& name,
                 std::chrono::milliseconds wait) {
  lockd::AcquireResult place = client.Acquire(name, {.wait = wait, .permits = 1, .of = kParties});
  const lockd::BlockingWatch watch = client.Watch({.name = name});
  for (;;) {
    const absl::StatusOr<lockd::LockRecord> barrier = client.GetLock(name);
    if (barrier.ok() && (barrier->holds == kParties || barrier->waiters > 0)) break;
    if (!watch.Next(wait).ok() || !place.lock.held()) return false;
  }
  place.lock.Release();
  return client.Acquire(name, {.wait = wait, .mode = lockd::LockMode::kShared}).status ==
         lockd::AcquireStatus::kGranted;
}

std::atomic<int> arrived{0};
std::atomic<int> errors{0};

void TakePart(lockd::BlockingClient& client, const examples::Arguments& arguments, int party) {
  for (int round = 1; round <= kRounds; ++round) {
    ++arrived;
    const std::string name = arguments.lock + "/round-" + std::to_string(round);
    const bool has_passed = PassBarrier(client, name, arguments.wait);
    if (!has_passed || arrived < round * static_cast<int>(kParties)) ++errors;
    std::printf("party %d begins round %d\n", party, round);
  }
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  std::vector<std::jthread> parties;
  parties.reserve(kParties);
  for (int i = 1; i <= static_cast<int>(kParties); ++i) {
    parties.emplace_back([&, i] { TakePart(client, arguments, i); });
  }
  for (std::jthread& party : parties) party.join();
  std::printf("no party passed too early: %s\n", errors == 0 ? "yes" : "no");
  return errors == 0 ? 0 : 1;
}
