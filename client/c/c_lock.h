// CLock is the object behind a lockd_lock: a DistributedLock that one thread may release while
// others use it, and its callbacks.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_C_C_LOCK_H_
#define LOCKD_CLIENT_C_C_LOCK_H_

#include <chrono>
#include <functional>
#include <memory>
#include <shared_mutex>
#include <stop_token>

#include <lockd/distributed_lock.h>
#include "absl/functional/function_ref.h"
#include "client/c/handles.h"
#include "client/c/notifier.h"
#include "client/c/outcome.h"
#include "client/mutex/mutex_sessions.h"

namespace lockd::c {

inline constexpr char kOwnLockBlocks[] =
    "this thread has acquired a conflicting lock, which was not released within 10 s; release that "
    "first, or call lockd_hand_on if another thread will";

class CLock {
 public:
  static constexpr HandleKind kKind = HandleKind::kLock;

  CLock(internal::MutexSessions sessions, DistributedLock lock);

  // Calls `read`, which must not block. After Release, the lock that it receives is empty.
  void Read(absl::FunctionRef<void(const DistributedLock&)> read) const;
  // Returns LOCKD_LOST, with the reason, unless the lock is held.
  Outcome Check() const;
  Outcome Convert(LockMode mode, std::chrono::milliseconds wait, const std::stop_token& stop);
  void HandOn();
  // Removes the callbacks, and cancels a conversion that is in progress.
  Outcome Release();

  void OnLoss(std::function<void()> callback);
  void OnJeopardy(std::function<void()> callback);
  void OnChange(StateCallback::Function callback);

 private:
  const internal::MutexSessions sessions_;
  // DistributedLock::lost() may run callbacks, so it must not be called under lock_mutex_.
  const std::stop_token lost_;
  std::stop_source released_;
  Notifier on_loss_;
  Notifier on_jeopardy_;
  Notifier on_change_;
  mutable std::shared_mutex lock_mutex_;  // Only Release locks it exclusively.
  DistributedLock lock_;
};

}  // namespace lockd::c

#endif  // LOCKD_CLIENT_C_C_LOCK_H_
