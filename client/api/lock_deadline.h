// LockDeadline is the time until which one call of lock() or try_lock_for() may wait, whether for
// the cluster or for another thread. It follows BootClock, and so the simulated time of a
// FakeCluster.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_API_LOCK_DEADLINE_H_
#define LOCKD_CLIENT_API_LOCK_DEADLINE_H_

#include <chrono>
#include <functional>

#include <lockd/boot_clock.h>
#include <lockd/outcomes.h>
#include "protocol/base/mutex.h"

namespace lockd::internal {

class LockDeadline {
 public:
  // A negative wait counts as kTry. A wait of a year or more has no limit.
  explicit LockDeadline(std::chrono::milliseconds wait);

  [[nodiscard]] bool has_passed() const { return BootClock::now() >= until_; }
  // Returns the remaining time, as a value for AcquireOptions::wait.
  [[nodiscard]] std::chrono::milliseconds left() const;
  // Returns the status of a call that missed this deadline: kBusy for kTry, otherwise kTimedOut.
  [[nodiscard]] AcquireStatus missed_status() const { return missed_status_; }
  // Returns the deadline on the clock that condition variables use.
  [[nodiscard]] std::chrono::steady_clock::time_point ToSteady() const;

  // On the thread that owns a FakeCluster, advances the simulated time until `is_over` returns true
  // or the deadline passes. Otherwise does nothing. Call it before blocking, with no mutex held.
  void AdvanceSimulatedTime(const std::function<bool()>& is_over) const;
  // Blocks until `changed` is notified or the deadline passes. It may return earlier.
  void Wait(CondVar* changed, Mutex* mutex) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

 private:
  static constexpr BootClock::time_point kNoLimit = BootClock::time_point::max();

  BootClock::time_point until_;
  AcquireStatus missed_status_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_LOCK_DEADLINE_H_
