// LockOwners implements Lockable, SharedLockable and MultiLock.
//
// Every thread acquires a hold of its own, so the cluster's queue orders threads together with all
// other clients. After its grant, a thread still waits for owners whose holds were lost.
//
// Threads that are not owners see the first owner's hold. It is kept until the last owner unlocks.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_MUTEX_LOCK_OWNERS_H_
#define LOCKD_CLIENT_MUTEX_LOCK_OWNERS_H_

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <lockd/distributed_lock.h>
#include "client/mutex/lock_deadline.h"
#include "client/mutex/mutex_sessions.h"
#include "client/net/forks.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class LockOwners {
 public:
  LockOwners(MutexSessions sessions, std::vector<Claim> claims)
      : sessions_(std::move(sessions)), claims_(std::move(claims)) {}
  // For the destructor of the mutex. During exit(), keeps the object for the other threads. Not every
  // exit() is detected, so a hold of another thread is never released, but lost with its session.
  static void Retire(const std::shared_ptr<LockOwners>& owners);

  // Makes the calling thread an owner. A mode other than kExclusive replaces that of the only claim.
  // The lock in the result is always empty.
  AcquireResult Lock(const LockDeadline& deadline, LockMode mode = LockMode::kExclusive);
  void Unlock();
  void HandOn();

  // These describe the hold that the calling thread sees.
  [[nodiscard]] bool held();
  [[nodiscard]] FencingToken token();
  [[nodiscard]] const DistributedLock& hold();

 private:
  static constexpr uint64_t kHandedOn = 0;
  struct Owner {
    uint64_t thread = kHandedOn;
    uint64_t attempt = 0;                   // the number of its call of Lock
    int depth = 1;                          // above 1 for nested shared locks
    std::optional<DistributedLock> hold{};  // nullopt for the owner of first_hold_
  };
  struct Thread {
    std::weak_ptr<const void> lifetime;
    uint64_t failed_at = 0;  // attempts_ at its last failure
  };

  AcquireResult Acquire(const LockDeadline& deadline, LockMode mode) ABSL_LOCKS_EXCLUDED(mutex_);
  // Waits for room, and adds `owner`. Returns false if the deadline passes or the new hold is lost.
  bool Admit(Owner* owner, bool is_shared, const LockDeadline& deadline)
      ABSL_LOCKS_EXCLUDED(mutex_);

  // The caller of these holds mutex_.
  std::list<Owner>::iterator Find(uint64_t thread);
  Thread& Caller();
  bool MayUnlockForOwner();
  const DistributedLock& VisibleHold();

  const MutexSessions sessions_;
  const std::vector<Claim> claims_;
  const client::ProcessMark process_;  // a forked child must not take mutex_
  Mutex mutex_;                        // guards the remaining members
  CondVar unlocked_;
  std::list<Owner> owners_;
  DistributedLock first_hold_;
  bool is_shared_ = false;  // the mode of the owners
  uint64_t attempts_ = 0;
  // A task may move a hold between threads without hand_on(). These tell its unlock from that of a
  // thread that has failed to lock.
  std::map<uint64_t, Thread> threads_;
  bool has_changed_threads_ = false;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_MUTEX_LOCK_OWNERS_H_
