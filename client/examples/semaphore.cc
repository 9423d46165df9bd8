// A semaphore: five workers share a pool of three connections. Here each worker is a thread;
// usually they are on different machines.
//
//   semaphore [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdio>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

constexpr uint64_t kConnections = 3;
constexpr int kWorkers = 5;

std::atomic<int> in_use{0};
std::atomic<int> most_in_use{0};
std::atomic<int> served{0};

// Stands in for real work. It reports how many connections are in use.
void UseAConnection(lockd::BlockingClient& client, const std::string& pool, int worker) {
  const int now = ++in_use;
  int most = most_in_use;
  while (most < now && !most_in_use.compare_exchange_weak(most, now)) {
  }
  const absl::StatusOr<lockd::LockRecord> record = client.GetLock(pool);
  std::printf("worker %d has a connection, %llu in use\n", worker,
              record.ok() ? static_cast<unsigned long long>(record->holds) : 0);
  --in_use;
  ++served;
}

void Work(lockd::BlockingClient& client, const examples::Arguments& arguments, int worker) {
  // A worker that needs two connections at once would request `.permits = 2`.
  lockd::AcquireResult result =
      client.Acquire(arguments.lock, {.wait = arguments.wait, .permits = 1, .of = kConnections});
  if (!result.granted()) {
    std::fprintf(stderr, "semaphore: %s\n", result.ToStatus().ToString().c_str());
    return;
  }
  UseAConnection(client, arguments.lock, worker);
  result.lock.Release();
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  std::vector<std::thread> workers;
  workers.reserve(kWorkers);
  for (int i = 1; i <= kWorkers; ++i) {
    workers.emplace_back([&, i] { Work(client, arguments, i); });
  }
  for (std::thread& worker : workers) worker.join();
  std::printf("%d workers served, never more than %llu at a time: %s\n", served.load(),
              static_cast<unsigned long long>(kConnections),
              most_in_use <= static_cast<int>(kConnections) ? "yes" : "no");
  return served == kWorkers && most_in_use <= static_cast<int>(kConnections) ? 0 : 1;
}
