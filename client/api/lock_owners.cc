#include "client/api/lock_owners.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/api/blocking_call.h"
#include "client/api/locking_thread.h"

namespace lockd::internal {
namespace {

constexpr std::chrono::seconds kLostOwnerWait{10};
constexpr char kLostOwnerRemains[] =
    "another thread lost its hold and has not unlocked the mutex within 10 s; to replace a lost "
    "hold from a different thread, call unlock() before lock()";

}  // namespace

AcquireResult LockOwners::Lock(Ownership ownership, const LockRequest& request,
                               const LockDeadline& deadline) {
  if (process_.IsInherited()) return ResultOf(AcquireStatus::kSessionLost, kClientEnded);
  if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
  if (std::optional<AcquireResult> again = LockAgain(ownership)) return *std::move(again);
  const FencingToken lost = deadline.has_limit() ? FencingToken() : FindLostOwner();
  return LockingThread::Current().Lock(this, deadline, [&] {
    ClusterId cluster;
    for (;;) {
      AcquireResult result = sessions_->Acquire(request, deadline, &cluster);
      if (!result.granted()) return result;
      if (!lost.is_zero()) {
        const LockDeadline limit(kLostOwnerWait, deadline.stop());
        if (Admit(ownership, limit, &result.lock)) return ResultOf(AcquireStatus::kGranted);
        if (limit.has_passed() && !limit.is_cancelled() && FindLostOwner() == lost) {
          return ResultOf(AcquireStatus::kDeadlock, kLostOwnerRemains);
        }
      }
      if (Admit(ownership, deadline, &result.lock)) return ResultOf(AcquireStatus::kGranted);
      if (deadline.has_passed()) return ResultOf(deadline.missed_status());
    }
  });
}

std::optional<AcquireResult> LockOwners::LockAgain(Ownership ownership) {
  const MutexLock guard(&mutex_);
  const auto self = FindCaller();
  if (self == owners_.end()) {
    if (first_hold_.held()) is_shared_by_threads_ = true;
    return std::nullopt;
  }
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

FencingToken LockOwners::FindLostOwner() {
  const MutexLock guard(&mutex_);
  const bool is_replaceable = !sessions_->reopens() && owners_.size() == 1 && !first_hold_.held();
  return is_replaceable ? first_hold_.token() : FencingToken();
}

bool LockOwners::Admit(Ownership ownership, const LockDeadline& deadline, DistributedLock* hold) {
  const uint64_t thread = LockingThread::Current().id();
  for (;;) {
    {
      std::list<Owner> replaced;  // destroyed after the guard
      const MutexLock guard(&mutex_);
      if (!hold->held()) return false;
      if (const auto self = FindCaller(); self != owners_.end()) {
        replacement_ = {
            .thread = thread,
            .is_nested_reader = ownership == Ownership::kShared && !self->has_seen_loss};
        replaced.swap(owners_);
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
    if (IsSurplusUnlock(thread.id()) || owners_.empty()) return;
    self = owners_.begin();  // a task may lock on one thread and unlock on another
  }
  if (--self->depth > 0) return;
  left.splice(left.end(), owners_, self);
  if (owners_.empty()) released = std::move(first_hold_);
  unlocked_.NotifyAll();
}

// A thread that replaced a lost hold with a second guard unlocks once more than it owns, and that
// call must not release the hold of another thread. But if it used a plain lock(), the same call
// comes from a task that has since locked on another thread. A task is assumed, unless threads are
// known to share the object or the replacement looked like a nested guard.
bool LockOwners::IsSurplusUnlock(uint64_t thread) {
  if (replacement_.thread != thread) return false;
  return std::exchange(replacement_, {}).is_nested_reader || is_shared_by_threads_;
}

bool LockOwners::held() const {
  if (process_.IsInherited()) return false;
  const MutexLock guard(&mutex_);
  if (VisibleHold().held()) return true;
  const uint64_t thread = LockingThread::Current().id();
  for (const Owner& owner : owners_) {
    if (owner.thread == thread) owner.has_seen_loss = true;
  }
  return false;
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
