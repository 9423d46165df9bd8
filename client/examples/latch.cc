// A countdown latch: a process waits until all parts of a job are done. Here each part is a thread.
// In practice, they usually run on different machines, and may exit long before the wait begins.
//
//   latch [--endpoints host:port,...] [--lock NAME] [--wait MS]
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

constexpr uint64_t kParts = 4;

int Fail(const std::string& what) {
  std::fprintf(stderr, "latch: %s\n", what.c_str());
  return 1;
}

// A finished part takes one permit. Because of `at_least`, the permit counts as taken for an hour,
// although it is released at once.
void CountDown(lockd::BlockingClient& client, const std::string& latch) {
  lockd::AcquireResult done = client.Acquire(
      latch, {.wait = lockd::kTry, .permits = 1, .of = kParts, .at_least = std::chrono::hours(1)});
  std::printf("a part is done: %s\n", done.ToStatus().ToString().c_str());
  done.lock.Release();
}

// Reads the latch again after each of its events, and returns true once all permits are taken.
// Returns false if the watch fails, or has no event for `wait`.
bool AwaitAll(lockd::BlockingClient& client, const std::string& latch,
              std::chrono::milliseconds wait) {
  const lockd::BlockingWatch watch = client.Watch({.name = latch});
  for (;;) {
    const absl::StatusOr<lockd::LockRecord> record = client.GetLock(latch);
    if (record.ok() && record->holds == kParts) return true;
    if (!watch.Next(wait).ok()) return false;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  const std::string latch = arguments.lock + "/parts";
  lockd::BlockingClient client(arguments.client);

  std::vector<std::jthread> parts;
  parts.reserve(kParts);
  for (uint64_t i = 0; i < kParts; ++i) {
    parts.emplace_back([&] { CountDown(client, latch); });
  }

  if (!AwaitAll(client, latch, arguments.wait)) return Fail("not all parts are done in time");
  std::printf("all parts are done\n");
  return 0;
}
