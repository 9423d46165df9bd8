#include "tests/bench/compare/drivers/callers.h"

#include <optional>
#include <system_error>
#include <utility>

#include <lockd/lockable.h>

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

}  // namespace lockd::compare
