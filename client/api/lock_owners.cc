#include "client/api/lock_owners.h"

#include <algorithm>
#include <utility>

namespace lockd::internal {

AcquireResult LockOwners::Lock(Ownership ownership, std::chrono::milliseconds wait,
                               AcquireFunction acquire) {
  const LockDeadline deadline(wait);
  for (;;) {
    AcquireResult result = acquire(deadline.left());
    if (!result.granted()) return result;
    const Admission admission = Admit(ownership, deadline, &result.lock);
    result.lock.Reset();
    if (admission == Admission::kAdmitted) return result;
    if (admission == Admission::kSelfDeadlock) {
      result.status = AcquireStatus::kDeadlock;
      result.message = "this thread already owns the mutex; unlock it before locking it again";
      return result;
    }
    if (deadline.has_passed()) {
      result.status = deadline.missed_status();
      return result;
    }
  }
}

LockOwners::Admission LockOwners::Admit(Ownership ownership, const LockDeadline& deadline,
                                        DistributedLock* hold) {
  const std::thread::id self = std::this_thread::get_id();
  {
    const MutexLock guard(&mutex_);
    const bool is_owner = std::find(owners_.begin(), owners_.end(), self) != owners_.end();
    if (is_owner && !HasRoomFor(ownership)) {
      if (owners_.size() > 1 || slot_.held()) return Admission::kSelfDeadlock;
      ownership_ = ownership;
      *hold = slot_.Exchange(std::move(*hold));
      replaced_by_ = self;
      return Admission::kAdmitted;
    }
  }
  deadline.AdvanceSimulatedTime([&] {
    const MutexLock guard(&mutex_);
    return !hold->held() || HasRoomFor(ownership);
  });

  const MutexLock guard(&mutex_);
  for (;;) {
    if (!hold->held()) return Admission::kNotAdmitted;
    if (HasRoomFor(ownership)) break;
    if (deadline.has_passed()) return Admission::kNotAdmitted;
    deadline.Wait(&unlocked_, &mutex_);
  }
  if (owners_.empty()) {
    ownership_ = ownership;
    slot_.Exchange(std::move(*hold));
  } else {
    extra_holds_.push_back(std::move(*hold));
  }
  owners_.push_back(self);
  return Admission::kAdmitted;
}

bool LockOwners::HasRoomFor(Ownership ownership) const {
  if (owners_.empty()) return true;
  return ownership == Ownership::kShared && ownership_ == Ownership::kShared && slot_.held();
}

void LockOwners::Unlock() {
  if (slot_.is_inherited()) return;
  // Declared before the guard: on the client's thread, a release can run the program's callbacks.
  DistributedLock released;
  const MutexLock guard(&mutex_);
  if (owners_.empty()) return;
  const auto self = std::find(owners_.begin(), owners_.end(), std::this_thread::get_id());
  if (self == owners_.end() && replaced_by_ == std::this_thread::get_id()) {
    replaced_by_ = {};
    return;
  }
  // A task may lock on one thread and unlock on another.
  owners_.erase(self != owners_.end() ? self : owners_.begin());
  if (owners_.empty()) {
    released = slot_.Exchange({});
  } else {
    released = std::move(extra_holds_.back());
    extra_holds_.pop_back();
  }
  unlocked_.NotifyAll();
}

}  // namespace lockd::internal
