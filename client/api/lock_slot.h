// LockSlot stores the current DistributedLock of a CachedLock, so that one thread can call held()
// or token() while another replaces the lock.
//
// Threading: any (locked), except for get().
#ifndef LOCKD_CLIENT_API_LOCK_SLOT_H_
#define LOCKD_CLIENT_API_LOCK_SLOT_H_

#include <utility>

#include <lockd/distributed_lock.h>
#include "client/net/forks.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class LockSlot {
 public:
  [[nodiscard]] bool held() const {
    if (is_inherited()) return false;
    const MutexLock guard(&mutex_);
    return lock_.held();
  }
  [[nodiscard]] FencingToken token() const {
    if (is_inherited()) return lock_.token();
    const MutexLock guard(&mutex_);
    return lock_.token();
  }
  // The caller must ensure that no thread calls Exchange while it uses the result.
  [[nodiscard]] const DistributedLock& get() const { return lock_; }

  // Stores `next` and returns the previous lock, which is released when the caller drops it.
  DistributedLock Exchange(DistributedLock next) {
    const MutexLock guard(&mutex_);
    return std::exchange(lock_, std::move(next));
  }

  // Returns true in a forked child. The child must not take a mutex of the parent, because a thread
  // that does not exist in the child may have held it at the time of the fork.
  [[nodiscard]] bool is_inherited() const { return process_.IsInherited(); }

 private:
  const client::ProcessMark process_;
  mutable Mutex mutex_;
  DistributedLock lock_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_LOCK_SLOT_H_
