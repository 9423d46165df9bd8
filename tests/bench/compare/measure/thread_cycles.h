// ThreadCycles: each caller has a thread, which repeatedly acquires a new lock and releases it. The
// threads start in the constructor, and the destructor waits until they have finished their cycles.
//
// Threading: the public functions belong to one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_THREAD_CYCLES_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_THREAD_CYCLES_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include "absl/status/status.h"
#include "protocol/base/mutex.h"
#include "tests/bench/compare/drivers/driver.h"
#include "tools/lockbench/latency_recorder.h"

namespace lockd::compare {

// The blocking lock calls of one thread. It holds at most one lock at a time.
class Caller {
 public:
  virtual ~Caller() = default;

  virtual absl::Status Acquire(const std::string& key) = 0;
  virtual absl::Status Release(const std::string& key) = 0;
};

// `driver` must be open, with DriverOptions::is_blocking.
[[nodiscard]] std::unique_ptr<Caller> NewDriverCaller(std::unique_ptr<Driver> driver);
// Waits for the reply to each release, as the callers of the other services do.
[[nodiscard]] std::unique_ptr<Caller> NewSessionCaller(BlockingSession session);
// Uses Lockable, whose unlock() does not wait for the reply.
[[nodiscard]] std::unique_ptr<Caller> NewLockableCaller(BlockingSession session);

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
