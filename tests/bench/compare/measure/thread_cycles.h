// ThreadCycles: each caller has a thread, which repeatedly acquires a new lock and releases it. The
// threads start in the constructor, and the destructor waits until they have finished their cycles.
//
// Threading: the public functions belong to one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_THREAD_CYCLES_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_THREAD_CYCLES_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "protocol/base/mutex.h"
#include "tests/bench/compare/drivers/callers.h"
#include "tools/lockbench/latency_recorder.h"

namespace lockd::compare {

class ThreadCycles {
 public:
  ThreadCycles(std::vector<std::unique_ptr<Caller>> callers, uint64_t first_key);
  ~ThreadCycles();

  // Records the acquire latency of each cycle that ends in the next `ms` milliseconds. Returns an
  // error if any call has failed, or a stop signal arrives.
  absl::Status RecordFor(int64_t ms, lockbench::LatencyRecorder& latencies)
      ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  void Work(Caller& caller) ABSL_LOCKS_EXCLUDED(mutex_);

  const std::vector<std::unique_ptr<Caller>> callers_;
  std::atomic<uint64_t> next_key_;
  std::atomic<bool> is_running_{true};
  Mutex mutex_;
  CondVar failed_;
  lockbench::LatencyRecorder* latencies_ ABSL_GUARDED_BY(mutex_) = nullptr;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_;
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_THREAD_CYCLES_H_
