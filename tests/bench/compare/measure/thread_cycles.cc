#include "tests/bench/compare/measure/thread_cycles.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include <lockd/lockable.h>
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/measure/loads.h"

namespace lockd::compare {
namespace {

class DriverCaller final : public Caller {
 public:
  explicit DriverCaller(std::unique_ptr<Driver> driver) : driver_(std::move(driver)) {}

  absl::Status Acquire(const std::string& key) override {
    driver_->Try(0, key);
    return driver_->AwaitCalls(1);
  }
  absl::Status Release(const std::string& key) override {
    driver_->Release(0, key);
    return driver_->AwaitCalls(1);
  }

 private:
  std::unique_ptr<Driver> driver_;
};

class SessionCaller final : public Caller {
 public:
  explicit SessionCaller(BlockingSession session) : session_(std::move(session)) {}

  absl::Status Acquire(const std::string& key) override {
    AcquireResult result = session_.Acquire(key);
    if (!result.granted()) return result.ToStatus();
    lock_ = std::move(result.lock);
    return absl::OkStatus();
  }
  absl::Status Release(const std::string& /*key*/) override {
    if (session_.Release(std::move(lock_)) == ReleaseStatus::kReleased) return absl::OkStatus();
    return absl::UnavailableError("a release failed");
  }

 private:
  BlockingSession session_;
  DistributedLock lock_;
};

class LockableCaller final : public Caller {
 public:
  explicit LockableCaller(BlockingSession session) : session_(std::move(session)) {}

  absl::Status Acquire(const std::string& key) override {
    try {
      lockable_.emplace(session_, key).lock();
      return absl::OkStatus();
    } catch (const std::system_error& error) {
      return absl::UnavailableError(error.what());
    }
  }
  absl::Status Release(const std::string& /*key*/) override {
    lockable_->unlock();
    return absl::OkStatus();
  }

 private:
  BlockingSession session_;
  std::optional<Lockable> lockable_;
};

}  // namespace

std::unique_ptr<Caller> NewDriverCaller(std::unique_ptr<Driver> driver) {
  return std::make_unique<DriverCaller>(std::move(driver));
}

std::unique_ptr<Caller> NewSessionCaller(BlockingSession session) {
  return std::make_unique<SessionCaller>(std::move(session));
}

std::unique_ptr<Caller> NewLockableCaller(BlockingSession session) {
  return std::make_unique<LockableCaller>(std::move(session));
}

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
