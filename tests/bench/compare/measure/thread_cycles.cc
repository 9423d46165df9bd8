#include "tests/bench/compare/measure/thread_cycles.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/measure/loads.h"

namespace lockd::compare {

ThreadCycles::ThreadCycles(std::vector<std::unique_ptr<Caller>> callers, uint64_t first_key)
    : callers_(std::move(callers)), next_key_(first_key) {
  const MutexLock lock(&mutex_);  // pauses the first threads, which would delay the start of others
  for (const std::unique_ptr<Caller>& caller : callers_) {
    threads_.emplace_back([this, own = caller.get()] { Work(*own); });
  }
}

ThreadCycles::~ThreadCycles() {
  is_running_ = false;
  for (std::thread& thread : threads_) thread.join();
}

absl::Status ThreadCycles::RecordFor(int64_t ms, lockbench::LatencyRecorder& latencies) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds kSignalCheckEvery{100};
  const MutexLock lock(&mutex_);
  latencies_ = &latencies;
  const Clock::time_point end = Clock::now() + std::chrono::milliseconds(ms);
  while (status_.ok() && StopSignal() == 0 && Clock::now() < end) {
    failed_.WaitUntil(&mutex_, std::min(end, Clock::now() + kSignalCheckEvery));
  }
  latencies_ = nullptr;
  return StopSignal() == 0 ? status_ : absl::CancelledError("interrupted");
}

void ThreadCycles::Work(Caller& caller) {
  std::string key;
  while (is_running_) {
    MakeKey(next_key_++, key);
    const int64_t began_ns = NowNs();
    absl::Status status = caller.Acquire(key);
    const int64_t acquire_ns = NowNs() - began_ns;
    if (status.ok()) status = caller.Release(key);
    const MutexLock lock(&mutex_);
    if (!status.ok()) {
      status_.Update(status);
      is_running_ = false;
      failed_.NotifyAll();
    } else if (latencies_ != nullptr) {
      latencies_->Record(acquire_ns);
    }
  }
}

}  // namespace lockd::compare
