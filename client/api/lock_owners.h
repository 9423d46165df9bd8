// LockOwners tracks the threads that own one Lockable, SharedLockable or MultiLock.
//
// Every thread acquires a hold of its own. The cluster's queue therefore orders the threads of this
// process together with all other clients, and overlapping readers cannot starve a writer.
//
// A grant alone does not make a thread an owner. The cluster also grants the lock while an earlier
// owner, whose hold was lost, is still running. The new thread then keeps its hold and waits until
// the earlier owners have unlocked.
//
// Threads that are not owners see the hold of the first owner. That hold is kept until the last
// owner unlocks, so a task that moves to another thread never sees the token change.
//
// A task that changes threads makes the same calls as two threads that share the object. There are
// two cases in which the difference matters, and both follow a lost hold: see FindLostOwner and
// IsSurplusUnlock.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_API_LOCK_OWNERS_H_
#define LOCKD_CLIENT_API_LOCK_OWNERS_H_

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include <lockd/distributed_lock.h>
#include "client/api/lock_deadline.h"
#include "client/api/session_source.h"
#include "client/net/forks.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

enum class Ownership : uint8_t { kExclusive, kShared };

class LockOwners {
 public:
  explicit LockOwners(std::shared_ptr<SessionSource> sessions) : sessions_(std::move(sessions)) {}

  // Acquires `request` and makes the calling thread an owner, both before the deadline. The lock in
  // the result is always empty.
  AcquireResult Lock(Ownership ownership, const LockRequest& request, const LockDeadline& deadline)
      ABSL_LOCKS_EXCLUDED(mutex_);
  // Undoes one Lock. Does nothing if there is no owner.
  void Unlock() ABSL_LOCKS_EXCLUDED(mutex_);

  // These describe the hold that the calling thread sees.
  [[nodiscard]] bool held() const ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] FencingToken token() const ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] const DistributedLock& hold() const ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  struct Owner {
    uint64_t thread = 0;
    int depth = 1;                          // above 1 for nested shared locks
    std::optional<DistributedLock> hold{};  // nullopt for the owner of first_hold_
    mutable bool has_seen_loss = false;     // held() has returned false in this thread
  };
  // The last replacement of a lost hold.
  struct Replacement {
    uint64_t thread = 0;
    bool is_nested_reader = false;  // a reader locked again without having checked held()
  };

  // Returns the result if the calling thread is an owner and needs no new hold.
  std::optional<AcquireResult> LockAgain(Ownership ownership) ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns the token of a lost hold whose owner may be the calling task on another thread, or zero
  // if there is none. That owner may never unlock, so the wait for it needs a limit.
  FencingToken FindLostOwner() ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns whether an Unlock by a thread that is not an owner must be ignored.
  bool IsSurplusUnlock(uint64_t thread) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Waits until the calling thread can become an owner, and then takes `hold`. Returns false if the
  // deadline passes or `hold` is lost.
  bool Admit(Ownership ownership, const LockDeadline& deadline, DistributedLock* hold)
      ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool HasRoomFor(Ownership ownership) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  [[nodiscard]] std::list<Owner>::iterator FindCaller() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The caller holds mutex_, except in a forked child.
  [[nodiscard]] const DistributedLock& VisibleHold() const ABSL_NO_THREAD_SAFETY_ANALYSIS;

  const std::shared_ptr<SessionSource> sessions_;
  // A forked child must not take mutex_, which a thread of the parent may have held.
  const client::ProcessMark process_;
  mutable Mutex mutex_;
  CondVar unlocked_;
  std::list<Owner> owners_ ABSL_GUARDED_BY(mutex_);
  Ownership ownership_ ABSL_GUARDED_BY(mutex_) = Ownership::kExclusive;
  DistributedLock first_hold_ ABSL_GUARDED_BY(mutex_);
  Replacement replacement_ ABSL_GUARDED_BY(mutex_);
  // Set once a thread has tried to lock while another thread held the lock.
  bool is_shared_by_threads_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_LOCK_OWNERS_H_
