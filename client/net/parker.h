// Parker blocks one thread until another one wakes it. A wake that comes first ends the next wait
// at once, and a wait may also end without one. Unlike a condition variable, it needs no mutex, so
// each side makes one system call.
//
// Threading: one thread parks. Any thread may wake it.
#ifndef LOCKD_CLIENT_NET_PARKER_H_
#define LOCKD_CLIENT_NET_PARKER_H_

#include <atomic>

#include "absl/functional/function_ref.h"
#include "protocol/base/system.h"

namespace lockd::client {

class Parker {
 public:
  void Park() {
    ParkIn([this] { semaphore_.Wait(); }, kOnSemaphore);
  }
  // Blocks by calling `wait`, which must return when `event` (sys::OpenEvent) is set.
  void ParkIn(absl::FunctionRef<void()> wait, int event) {
    if (state_.exchange(event) != kWoken) wait();
    state_.exchange(kRunning);  // reads too, so that the waker's writes become visible
  }
  void Wake() {
    const int state = state_.exchange(kWoken);
    if (state == kOnSemaphore) semaphore_.Post();
    if (state >= 0) sys::SetEvent(state);
  }

 private:
  static constexpr int kRunning = -1;
  static constexpr int kWoken = -2;
  static constexpr int kOnSemaphore = -3;

  std::atomic<int> state_{kRunning};  // or the event that the thread waits for
  sys::Semaphore semaphore_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_PARKER_H_
