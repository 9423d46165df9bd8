// A StateCallback reports each change of a hold between healthy, in jeopardy and lost, for as long
// as the object exists.
//
//   const lockd::StateCallback on_change(result.lock, [&](lockd::SessionState state) {
//     accepts_work = state == lockd::SessionState::kHealthy;
//   });
//
// The function receives kJeopardy, kHealthy after each recovery, and kLost as the last call. A hold
// that is already in jeopardy is reported at once. If it is already lost, the function runs inside
// the constructor. A release is not reported. The lock may be moved, released or destroyed first.
//
// A call may come late, after a pause of the process or behind a callback that blocks. So check
// held() before each step.
//
// Threading: any. The calls run in order and one at a time, where the client's completion handlers
// run by default. They must not throw. As with std::stop_callback, the destructor waits for a call
// that is running in another thread.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_STATE_CALLBACK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_STATE_CALLBACK_H_

#include <functional>
#include <memory>
#include <utility>

#include <lockd/distributed_lock.h>
#include <lockd/outcomes.h>

namespace lockd {

class StateCallback {
 public:
  using Function = std::function<void(SessionState state)>;

  [[nodiscard]] StateCallback(const DistributedLock& lock, Function function)
      : StateCallback(std::shared_ptr(internal::StateOf(lock)), std::move(function)) {}
  // Internal. `hold` may be null.
  StateCallback(const std::shared_ptr<internal::HoldState>& hold, Function function);
  ~StateCallback();
  StateCallback(const StateCallback&) = delete;
  StateCallback& operator=(const StateCallback&) = delete;

 private:
  class Observer;
  std::shared_ptr<Observer> observer_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_STATE_CALLBACK_H_
