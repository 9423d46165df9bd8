#include "client/api/lock_owners.h"

#include <algorithm>
#include <utility>

#include "client/api/blocking_call.h"
#include "client/api/locking_thread.h"

namespace lockd::internal {

AcquireResult LockOwners::Lock(Ownership ownership, const LockRequest& request,
                               const LockDeadline& deadline) {
  if (process_.IsInherited()) return ResultOf(AcquireStatus::kSessionLost, kClientEnded);
  if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
  if (std::optional<AcquireResult> again = LockAgain(ownership)) return *std::move(again);
  return LockingThread::Current().Lock(this, deadline, [&] {
    ClusterId cluster;
    for (;;) {
      AcquireResult result = sessions_->Acquire(request, deadline, &cluster);
      if (!result.granted()) return result;
      if (Admit(ownership, deadline, &result.lock)) return ResultOf(AcquireStatus::kGranted);
      if (deadline.has_passed()) return ResultOf(deadline.missed_status());
    }
  });
}

std::optional<AcquireResult> LockOwners::LockAgain(Ownership ownership) {
  const MutexLock guard(&mutex_);
  const auto self = FindCaller();
  if (self == owners_.end()) return std::nullopt;
  if (VisibleHold().held()) {
    if (ownership != Ownership::kShared || ownership_ != Ownership::kShared) return AlreadyOwned();
    ++self->depth;  // a second request would deadlock behind a waiting writer
    return ResultOf(AcquireStatus::kGranted);
  }
  // With a session of the program, `if (!mutex.held()) mutex.lock();` replaces a lost hold.
  const bool may_replace =
      !sessions_->reopens() && owners_.size() == 1 && self->depth == 1 && !first_hold_.held();
  if (may_replace) return std::nullopt;
  return AlreadyOwned();
}

bool LockOwners::Admit(Ownership ownership, const LockDeadline& deadline, DistributedLock* hold) {
  const uint64_t thread = LockingThread::Current().id();
  for (;;) {
    {
      std::list<Owner> replaced;  // destroyed after the guard
      const MutexLock guard(&mutex_);
      if (!hold->held()) return false;
      if (FindCaller() != owners_.end()) {
        replaced.swap(owners_);
        replaced_by_ = thread;
      }
      if (owners_.empty()) {
        ownership_ = ownership;
        std::swap(first_hold_, *hold);
        owners_.push_back({.thread = thread});
        return true;
      }
      if (HasRoomFor(ownership)) {
        owners_.push_back({.thread = thread, .hold = std::move(*hold)});
        return true;
      }
    }
    if (deadline.has_passed()) return false;
    deadline.Await(&mutex_, &unlocked_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return !hold->held() || HasRoomFor(ownership);
    });
  }
}

bool LockOwners::HasRoomFor(Ownership ownership) const {
  if (owners_.empty()) return true;
  return ownership == Ownership::kShared && ownership_ == Ownership::kShared && first_hold_.held();
}

void LockOwners::Unlock() {
  if (process_.IsInherited()) return;
  LockingThread& thread = LockingThread::Current();
  thread.OnUnlock();
  // Declared before the guard, so that the holds are released without the mutex.
  std::list<Owner> left;
  DistributedLock released;
  const MutexLock guard(&mutex_);
  auto self = FindCaller();
  if (self == owners_.end()) {
    if (replaced_by_ == thread.id()) {
      replaced_by_ = 0;
      return;
    }
    if (owners_.empty()) return;
    self = owners_.begin();  // a task may lock on one thread and unlock on another
  }
  if (--self->depth > 0) return;
  left.splice(left.end(), owners_, self);
  if (owners_.empty()) released = std::move(first_hold_);
  unlocked_.NotifyAll();
}

bool LockOwners::held() const {
  if (process_.IsInherited()) return false;
  const MutexLock guard(&mutex_);
  return VisibleHold().held();
}

FencingToken LockOwners::token() const {
  if (process_.IsInherited()) return VisibleHold().token();
  const MutexLock guard(&mutex_);
  return VisibleHold().token();
}

const DistributedLock& LockOwners::hold() const {
  if (process_.IsInherited()) return VisibleHold();
  const MutexLock guard(&mutex_);
  return VisibleHold();
}

std::list<LockOwners::Owner>::iterator LockOwners::FindCaller() {
  const uint64_t thread = LockingThread::Current().id();
  return std::find_if(owners_.begin(), owners_.end(),
                      [thread](const Owner& owner) { return owner.thread == thread; });
}

const DistributedLock& LockOwners::VisibleHold() const {
  const uint64_t thread = LockingThread::Current().id();
  for (const Owner& owner : owners_) {
    if (owner.thread == thread && owner.hold.has_value()) return *owner.hold;
  }
  return first_hold_;
}

}  // namespace lockd::internal
