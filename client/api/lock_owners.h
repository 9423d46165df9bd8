// LockOwners tracks the threads that own one Lockable, SharedLockable or MultiLock.
//
// Every thread acquires a hold of its own. The cluster's queue therefore orders the threads of this
// process together with all other clients, and overlapping readers cannot starve a writer.
//
// A grant alone does not make a thread an owner. The cluster also grants the lock while an earlier
// owner, whose hold was lost, is still running. The new thread then keeps its hold and waits until
// the earlier owners have unlocked. If that thread is itself the only owner, its new hold replaces
// the lost one, so `if (!mutex.held()) mutex.lock();` needs no unlock() first.
//
// The hold of the first owner is the one that slot() shows. It stays there until the last owner
// unlocks, so its token and its stop tokens do not change under a reader.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_API_LOCK_OWNERS_H_
#define LOCKD_CLIENT_API_LOCK_OWNERS_H_

#include <chrono>
#include <cstdint>
#include <thread>
#include <vector>

#include <lockd/distributed_lock.h>
#include "absl/functional/function_ref.h"
#include "client/api/lock_deadline.h"
#include "client/api/lock_slot.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

enum class Ownership : uint8_t { kExclusive, kShared };

class LockOwners {
 public:
  using AcquireFunction = absl::FunctionRef<AcquireResult(std::chrono::milliseconds wait)>;

  // Gets a hold from `acquire` and makes the calling thread an owner, both within `wait`. The lock
  // in the result is always empty.
  AcquireResult Lock(Ownership ownership, std::chrono::milliseconds wait, AcquireFunction acquire)
      ABSL_LOCKS_EXCLUDED(mutex_);
  // Removes one owner and releases one hold. Does nothing if there is no owner.
  void Unlock() ABSL_LOCKS_EXCLUDED(mutex_);

  [[nodiscard]] const LockSlot& slot() const { return slot_; }

 private:
  enum class Admission : uint8_t { kAdmitted, kNotAdmitted, kSelfDeadlock };

  // Waits until the calling thread can become an owner, and then takes `hold`. Gives up if the
  // deadline passes or `hold` is lost.
  Admission Admit(Ownership ownership, const LockDeadline& deadline, DistributedLock* hold)
      ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool HasRoomFor(Ownership ownership) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  CondVar unlocked_;
  std::vector<std::thread::id> owners_ ABSL_GUARDED_BY(mutex_);
  Ownership ownership_ ABSL_GUARDED_BY(mutex_) = Ownership::kExclusive;
  // Changes only under mutex_, and only while there is at most one owner.
  LockSlot slot_;
  // Has one hold for each owner beyond the first.
  std::vector<DistributedLock> extra_holds_ ABSL_GUARDED_BY(mutex_);
  // The last thread that replaced a lost hold. If it did so with a second guard, it calls Unlock
  // once more than it owns, and that call must not release the hold of another thread.
  std::thread::id replaced_by_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_LOCK_OWNERS_H_
