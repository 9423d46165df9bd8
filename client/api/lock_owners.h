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
// If the mutex was made from a session, lock() may replace a lost hold. The thread that owned the
// lost hold may still be inside a guard, or it may have been running a task that has since moved to
// another thread. The calls do not show which is the case. Unless the object is known to belong to
// a task (IsUsedByTask), this class assumes a guard: the old thread does not see the new hold, and
// its next unlock() does not release it.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_API_LOCK_OWNERS_H_
#define LOCKD_CLIENT_API_LOCK_OWNERS_H_

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <lockd/distributed_lock.h>
#include "client/api/lock_deadline.h"
#include "client/api/session_source.h"
#include "client/api/thread_claims.h"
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
  // Undoes one Lock. Does nothing if there is no owner, or if IsSurplusUnlock applies. Any other
  // call from a thread that is not an owner unlocks for the only owner, or aborts the process if
  // there are several.
  void Unlock() ABSL_LOCKS_EXCLUDED(mutex_);

  // These describe the hold that the calling thread sees.
  [[nodiscard]] bool held() const ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] FencingToken token() const ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] const DistributedLock& hold() const ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  struct Owner {
    uint64_t thread = 0;
    std::weak_ptr<const void> lifetime;      // of the thread
    int depth = 1;                           // above 1 for nested shared locks
    std::optional<DistributedLock> hold{};   // nullopt for the owner of first_hold_
    std::unique_ptr<ThreadClaims> claims{};  // null if the owner is known to change threads
  };
  // A lost hold whose owner may be the calling task on another thread, and so may never unlock.
  struct LostHold {
    FencingToken token{};  // zero if there is none
    bool may_replace = false;
  };

  // Handles a Lock by a thread that is already an owner: grants a nested shared lock, or returns
  // kDeadlock. Returns nullopt if the thread is not an owner, or may replace its lost hold.
  std::optional<AcquireResult> LockAgain(Ownership ownership) ABSL_LOCKS_EXCLUDED(mutex_);
  LostHold FindLostHold() ABSL_LOCKS_EXCLUDED(mutex_);
  // Waits up to 10 s until doubtful_hold_, if any, is unlocked or lost. Returns false if it is
  // still held after that time, or when `stop` is requested.
  bool AwaitDoubtfulHold(const std::stop_token& stop) ABSL_LOCKS_EXCLUDED(mutex_);
  // Waits until the calling thread can become an owner, and then takes `hold`. Returns false if the
  // deadline passes or `hold` is lost.
  bool Admit(Ownership ownership, const LockRequest& request, const LockDeadline& deadline,
             const LostHold& lost, DistributedLock* hold) ABSL_LOCKS_EXCLUDED(mutex_);
  // Moves the only owner to replaced_.
  void ReplaceOwner() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if the calling thread, which is not an owner, is unlocking a lost hold that has
  // been replaced. Such an unlock is counted in replaced_, and must release nothing.
  bool IsSurplusUnlock() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns whether the object has owners, and is known to belong to one task that changes threads.
  [[nodiscard]] bool IsUsedByTask() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  [[nodiscard]] bool HasRoomFor(Ownership ownership) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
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
  const DistributedLock no_hold_{};
  // The threads that have had a lost hold replaced. `depth` counts the unlocks that may still come.
  std::list<Owner> replaced_ ABSL_GUARDED_BY(mutex_);
  // The threads in which held() has reported the loss of first_hold_.
  mutable std::set<uint64_t> aware_of_loss_ ABSL_GUARDED_BY(mutex_);
  // A hold that was hidden from a thread in replaced_. If that thread was running a task after all,
  // the task believes that it has no lock, and will not unlock.
  mutable FencingToken doubtful_hold_ ABSL_GUARDED_BY(mutex_);
  // Set once a thread has tried to lock while another thread held the lock.
  bool is_shared_by_threads_ ABSL_GUARDED_BY(mutex_) = false;
  // Set once a hold has been unlocked on another thread than it was locked on.
  bool has_changed_threads_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_LOCK_OWNERS_H_
