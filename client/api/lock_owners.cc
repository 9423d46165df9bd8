#include "client/api/lock_owners.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/api/blocking_call.h"
#include "client/api/locking_thread.h"
#include "protocol/base/check.h"

namespace lockd::internal {
namespace {

constexpr std::chrono::seconds kLostOwnerWait{10};
constexpr char kLostOwnerRemains[] =
    "another thread lost its hold and has not unlocked the mutex within 10 s; to replace a lost "
    "hold from a different thread, call unlock() before lock()";
constexpr char kDoubtfulOwnerRemains[] =
    "another thread has not unlocked the mutex within 10 s, and a thread whose lost hold was "
    "replaced cannot unlock for it; if a task changes threads, call unlock() before the lock() "
    "that replaces a lost hold";

// Returns the calling thread's element of `owners`, or the end.
template <typename Owners>
auto FindCaller(Owners& owners) {
  const uint64_t thread = LockingThread::Current().id();
  return std::find_if(owners.begin(), owners.end(),
                      [thread](const auto& owner) { return owner.thread == thread; });
}

}  // namespace

AcquireResult LockOwners::Lock(Ownership ownership, const LockRequest& request,
                               const LockDeadline& deadline) {
  if (process_.IsInherited()) return ResultOf(AcquireStatus::kSessionLost, kClientEnded);
  if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
  if (std::optional<AcquireResult> again = LockAgain(ownership)) return *std::move(again);
  if (!deadline.has_limit() && !AwaitDoubtfulHold(deadline.stop())) {
    if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
    return ResultOf(AcquireStatus::kDeadlock, kDoubtfulOwnerRemains);
  }
  const LostHold lost = FindLostHold();
  return LockingThread::Current().Lock(this, deadline, [&] {
    ClusterId cluster;
    for (;;) {
      AcquireResult result = sessions_->Acquire(request, deadline, &cluster);
      if (!result.granted()) return result;
      if (!lost.token.is_zero() && !deadline.has_limit()) {
        const LockDeadline limit(kLostOwnerWait, deadline.stop());
        if (Admit(ownership, request, limit, lost, &result.lock))
          return ResultOf(AcquireStatus::kGranted);
        if (limit.has_passed() && !limit.is_cancelled() && FindLostHold().token == lost.token) {
          return ResultOf(AcquireStatus::kDeadlock, kLostOwnerRemains);
        }
      }
      if (Admit(ownership, request, deadline, lost, &result.lock))
        return ResultOf(AcquireStatus::kGranted);
      if (deadline.has_passed()) return ResultOf(deadline.missed_status());
    }
  });
}

std::optional<AcquireResult> LockOwners::LockAgain(Ownership ownership) {
  const MutexLock guard(&mutex_);
  const auto self = FindCaller(owners_);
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

LockOwners::LostHold LockOwners::FindLostHold() {
  const MutexLock guard(&mutex_);
  if (sessions_->reopens() || owners_.size() != 1 || first_hold_.held()) return {};
  // A call of held() identifies the owning task, which runs `if (!mutex.held()) mutex.lock();`. An
  // independent second thread has no reason to call held() before lock().
  const bool has_checked = aware_of_loss_.contains(LockingThread::Current().id());
  return {.token = first_hold_.token(),
          .may_replace = !is_shared_by_threads_ && owners_.front().depth == 1 &&
                         (has_checked || owners_.front().lifetime.expired())};
}

bool LockOwners::AwaitDoubtfulHold(const std::stop_token& stop) {
  const auto has_ended = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return doubtful_hold_.is_zero() || doubtful_hold_ != first_hold_.token() || !first_hold_.held();
  };
  for (const LockDeadline limit(kLostOwnerWait, stop);;) {
    {
      const MutexLock guard(&mutex_);
      if (has_ended()) return true;
    }
    if (limit.has_passed()) return false;
    limit.Await(&mutex_, &unlocked_, has_ended);
  }
}

bool LockOwners::Admit(Ownership ownership, const LockRequest& request,
                       const LockDeadline& deadline, const LostHold& lost, DistributedLock* hold) {
  LockingThread& thread = LockingThread::Current();
  auto claims = std::make_unique<ThreadClaims>(sessions_->scope(), request.claims, hold->lost());
  for (;;) {
    {
      std::optional<DistributedLock> replaced;  // released after the guard
      const MutexLock guard(&mutex_);
      if (!hold->held()) return false;
      if (FindCaller(owners_) != owners_.end() ||
          (lost.may_replace && first_hold_.token() == lost.token)) {
        replaced.swap(owners_.front().hold);
        ReplaceOwner();
      }
      if (has_changed_threads_) claims.reset();
      if (owners_.empty()) {
        ownership_ = ownership;
        std::swap(first_hold_, *hold);
        aware_of_loss_.clear();
        owners_.push_back(
            {.thread = thread.id(), .lifetime = thread.lifetime(), .claims = std::move(claims)});
        return true;
      }
      if (HasRoomFor(ownership)) {
        is_shared_by_threads_ = true;
        owners_.push_back({.thread = thread.id(),
                           .lifetime = thread.lifetime(),
                           .hold = std::move(*hold),
                           .claims = std::move(claims)});
        return true;
      }
    }
    if (deadline.has_passed()) return false;
    deadline.Await(&mutex_, &unlocked_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return !hold->held() || HasRoomFor(ownership);
    });
  }
}

void LockOwners::ReplaceOwner() {
  Owner& owner = owners_.front();
  owner.claims.reset();
  for (const Owner& earlier : replaced_) {
    if (earlier.thread == owner.thread) owner.depth += earlier.depth;
  }
  replaced_.remove_if([&](const Owner& earlier) {
    return earlier.thread == owner.thread || earlier.lifetime.expired();
  });
  replaced_.splice(replaced_.end(), owners_);
}

bool LockOwners::IsUsedByTask() const {
  if (owners_.empty() || is_shared_by_threads_) return false;
  return has_changed_threads_ || owners_.front().lifetime.expired();
}

bool LockOwners::HasRoomFor(Ownership ownership) const {
  if (owners_.empty()) return true;
  return ownership == Ownership::kShared && ownership_ == Ownership::kShared && first_hold_.held();
}

void LockOwners::Unlock() {
  if (process_.IsInherited()) return;
  LockingThread::Current().OnUnlock();
  // Declared before the guard, so that the holds are released without the mutex.
  std::list<Owner> left;
  DistributedLock released;
  const MutexLock guard(&mutex_);
  auto self = FindCaller(owners_);
  if (self == owners_.end()) {
    if (IsSurplusUnlock() || owners_.empty()) return;
    LOCKD_CHECK(owners_.size() == 1,
                "a SharedLockable with several readers was unlocked by a thread that is not one of "
                "them; unlock it on the thread that locked it");
    self = owners_.begin();  // a task may lock on one thread and unlock on another
    has_changed_threads_ = true;
  }
  if (--self->depth > 0) return;
  left.splice(left.end(), owners_, self);
  if (owners_.empty()) released = std::move(first_hold_);
  unlocked_.NotifyAll();
}

bool LockOwners::IsSurplusUnlock() {
  const auto self = FindCaller(replaced_);
  if (self == replaced_.end() || IsUsedByTask()) return false;
  if (--self->depth == 0) replaced_.erase(self);
  if (!is_shared_by_threads_) doubtful_hold_ = first_hold_.token();
  return true;
}

bool LockOwners::held() const {
  if (process_.IsInherited()) return false;
  const MutexLock guard(&mutex_);
  const DistributedLock& visible = VisibleHold();
  if (visible.held()) return true;
  if (owners_.empty() || is_shared_by_threads_) return false;
  if (&visible == &no_hold_) {
    doubtful_hold_ = first_hold_.token();
  } else {
    aware_of_loss_.insert(LockingThread::Current().id());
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

const DistributedLock& LockOwners::VisibleHold() const {
  if (const auto self = FindCaller(owners_); self != owners_.end()) {
    return self->hold.has_value() ? *self->hold : first_hold_;
  }
  const bool was_replaced = FindCaller(replaced_) != replaced_.end();
  return was_replaced && !owners_.empty() && !IsUsedByTask() ? no_hold_ : first_hold_;
}

}  // namespace lockd::internal
