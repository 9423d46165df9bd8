// Compares the cost of an uncontended CachedLock section with that of a std::mutex. This is a
// benchmark, so it asserts nothing and has no ctest label.
//
//   build/release/bin/cached_lock_bench
#include <mutex>

#include <lockd/cached_lock.h>
#include "benchmark/benchmark.h"
#include "protocol/base/check.h"
#include "tests/client/scripted_node.h"

namespace lockd {
namespace {

void LockAndUnlock(benchmark::State& state, auto& lock) {
  for (auto _ : state) {
    lock.lock();
    benchmark::ClobberMemory();
    lock.unlock();
  }
  state.SetItemsProcessed(state.iterations());
}

void BM_CachedLock(benchmark::State& state) {
  const ScriptedNode node;
  BlockingClient client({.endpoints = {node.address()}});
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  LOCKD_CHECK(session.ok(), session.status().message());
  CachedLock lock(*session, "a");
  LockAndUnlock(state, lock);
}
BENCHMARK(BM_CachedLock);

void BM_StdMutex(benchmark::State& state) {
  std::mutex mutex;
  LockAndUnlock(state, mutex);
}
BENCHMARK(BM_StdMutex);

}  // namespace
}  // namespace lockd

BENCHMARK_MAIN();
