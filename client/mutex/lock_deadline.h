// LockDeadline limits how long one call of lock() or try_lock_for() may wait, whether for the
// cluster or for another thread. It consists of a time and a stop token. The time follows
// BootClock, and so the simulated time of a FakeCluster.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_MUTEX_LOCK_DEADLINE_H_
#define LOCKD_CLIENT_MUTEX_LOCK_DEADLINE_H_

#include <chrono>
#include <stop_token>

#include <lockd/boot_clock.h>
#include <lockd/outcomes.h>
#include "absl/functional/function_ref.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class LockDeadline {
 public:
  // A negative wait counts as kTry. A wait of a year or more has no limit.
  explicit LockDeadline(std::chrono::milliseconds wait, std::stop_token stop = {});

  // Returns this deadline, or the one after `wait` if that is earlier.
  [[nodiscard]] LockDeadline AtMost(std::chrono::milliseconds wait) const {
    return left() <= wait ? *this : LockDeadline(wait, stop_);
  }

  [[nodiscard]] bool is_try() const { return is_try_; }
  [[nodiscard]] bool has_limit() const { return until_ != kNoLimit; }
  [[nodiscard]] bool is_cancelled() const { return stop_.stop_requested(); }
  // Returns true if the time is over or a stop was requested.
  [[nodiscard]] bool has_passed() const { return is_cancelled() || BootClock::now() >= until_; }
  // Returns the value for AcquireOptions::wait: kTry, kWaitWithoutLimit, or the remaining time,
  // which is at least 1 ms even if the deadline has passed.
  [[nodiscard]] std::chrono::milliseconds left() const;
  [[nodiscard]] const std::stop_token& stop() const { return stop_; }
  // Returns the status of a call that missed this deadline: kCancelled, kBusy or kTimedOut.
  [[nodiscard]] AcquireStatus missed_status() const;

  // Blocks until `is_ready` returns true or the deadline passes. `is_ready` runs under `mutex`, and
  // must have no side effects. On the thread of a FakeCluster, this advances the simulated time.
  void Await(Mutex* mutex, CondVar* changed, absl::FunctionRef<bool()> is_ready) const
      ABSL_LOCKS_EXCLUDED(mutex);

 private:
  static constexpr BootClock::time_point kNoLimit = BootClock::time_point::max();

  BootClock::time_point until_;
  bool is_try_;
  std::stop_token stop_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_MUTEX_LOCK_DEADLINE_H_
