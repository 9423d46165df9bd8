#include "client/mutex/lock_owners.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/str_cat.h"
#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/mutex/locking_thread.h"
#include "client/mutex/mutex_errors.h"
#include "client/net/warnings.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"

namespace lockd::internal {
namespace {

uint64_t CallerId() {
  return LockingThread::Current().id();
}

// Programs call exit() from signal handlers, so Retire may run inside another call of its thread.
thread_local constinit std::atomic<bool> is_inside_call{false};

// A MutexLock that sets is_inside_call.
class ABSL_SCOPED_LOCKABLE MarkedLock {
 public:
  explicit MarkedLock(Mutex* mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : mutex_(mutex) {
    is_inside_call = true;
    mutex_->Lock();
  }
  ~MarkedLock() ABSL_UNLOCK_FUNCTION() {
    mutex_->Unlock();
    is_inside_call = false;
  }
  MarkedLock(const MarkedLock&) = delete;
  MarkedLock& operator=(const MarkedLock&) = delete;

 private:
  Mutex* const mutex_;
};

}  // namespace

void LockOwners::Retire(const std::shared_ptr<LockOwners>& owners) {
  if (owners->process_.IsInherited()) return;
  if (!IsRunningExit()) {
    const MarkedLock guard(&owners->mutex_);
    for (const Owner& owner : owners->owners_) {
      if (owner.thread == CallerId()) continue;
      client::NeverDestroy(owners);
      CloseSessionOf(owner.hold.has_value() ? *owner.hold : owners->first_hold_);
    }
    return;
  }
  client::NeverDestroy(owners);
  if (is_inside_call) return;  // The hold is left to expire.
  const auto is_owner = [&] {
    const MarkedLock guard(&owners->mutex_);
    return owners->Find(CallerId()) != owners->owners_.end();
  };
  while (is_owner()) owners->Unlock();
}

AcquireResult LockOwners::Lock(const LockDeadline& deadline, LockMode mode) {
  if (process_.IsInherited()) return sessions_.RefuseInherited(claims_, deadline);
  AcquireResult result =
      LockingThread::Current().Lock(this, deadline, [&] { return Acquire(deadline, mode); });
  if (deadline.has_limit()) sessions_.LogAttempt(claims_, result);
  const MarkedLock guard(&mutex_);
  // The message of a deadlock asks for an unlock(), so that must work.
  if (!result.granted() && result.status != AcquireStatus::kDeadlock)
    Caller().failed_at = attempts_;
  return result;
}

AcquireResult LockOwners::Acquire(const LockDeadline& deadline, LockMode mode) {
  if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
  const bool is_shared = mode == LockMode::kShared;
  Owner owner{.thread = CallerId()};
  {
    const MarkedLock guard(&mutex_);
    if (attempts_ == 0) WatchForExit();
    owner.attempt = ++attempts_;
    const auto self = Find(owner.thread);
    const bool is_owner = self != owners_.end();
    if (is_owner && is_shared && is_shared_ && VisibleHold().held()) {
      ++self->depth;  // a second request would deadlock behind a waiting writer
      return ResultOf(AcquireStatus::kGranted);
    }
    if (is_owner) return AlreadyOwned();
  }

  LockRequest request{.claims = claims_};
  if (mode != LockMode::kExclusive) request.claims.front().mode = mode;
  for (ClusterId cluster;;) {
    AcquireResult result = sessions_.Acquire(request, deadline, &cluster);
    if (!result.granted()) return result;
    owner.hold = std::move(result.lock);
    if (Admit(&owner, is_shared, deadline.AtMost(kLongWait))) return result;
    if (owner.hold->held() && !deadline.has_passed()) {
      sessions_.warnings().WarnOfLongWait(owner.hold->name());
      if (Admit(&owner, is_shared, deadline)) return result;
    }
    if (deadline.has_passed()) return ResultOf(deadline.missed_status());
    owner.hold.reset();
  }
}

bool LockOwners::Admit(Owner* owner, bool is_shared, const LockDeadline& deadline) {
  const auto has_room = [&] {
    return owners_.empty() || (is_shared && is_shared_ && first_hold_.held());
  };
  do {
    deadline.Await(&mutex_, &unlocked_, [&] { return has_room() || !owner->hold->held(); });
    const MarkedLock guard(&mutex_);
    if (!owner->hold->held()) return false;
    if (!has_room()) continue;
    if (has_changed_threads_) StateOf(*owner->hold)->thread = kHandedOn;
    if (owners_.empty()) {
      first_hold_ = *std::exchange(owner->hold, std::nullopt);
      is_shared_ = is_shared;
    }
    owners_.push_back(std::move(*owner));
    return true;
  } while (!deadline.has_passed());
  return false;
}

void LockOwners::Unlock() {
  if (process_.IsInherited()) return;
  LockingThread::Current().OnUnlock();
  // These release their holds after the mutex is unlocked.
  DistributedLock own;
  DistributedLock first;
  {
    const MarkedLock guard(&mutex_);
    auto self = Find(CallerId());
    if (self == owners_.end()) self = Find(kHandedOn);
    if (self == owners_.end()) {
      if (!MayUnlockForOwner()) return;
      self = owners_.begin();
    }
    if (--self->depth > 0) return;
    StateOf(self->hold ? *self->hold : first_hold_)->thread =
        kHandedOn;  // it may outlast its owner
    own = std::move(self->hold).value_or(DistributedLock());
    owners_.erase(self);
    if (owners_.empty()) first = std::move(first_hold_);
    unlocked_.NotifyAll();
  }
}

bool LockOwners::MayUnlockForOwner() {
  if (owners_.empty()) return false;
  if (Caller().failed_at >= owners_.front().attempt) {
    sessions_.warnings().Warn(
        absl::StrCat("ignored an unlock() of ", QuoteForLog(first_hold_.name()),
                     " by a thread that does not own it; unlock only after locking, or "
                     "let the owner call hand_on()"));
    return false;
  }
  LOCKD_CHECK(owners_.size() == 1,
              "a SharedLockable with several readers was unlocked by a thread that is not one of "
              "them; unlock it on the thread that locked it, or call hand_on() there");
  has_changed_threads_ = true;
  return true;
}

void LockOwners::HandOn() {
  if (process_.IsInherited()) return;
  const MarkedLock guard(&mutex_);
  const auto self = Find(CallerId());
  if (self == owners_.end()) return;
  StateOf(VisibleHold())->thread = kHandedOn;
  self->thread = kHandedOn;
}

bool LockOwners::held() {
  if (process_.IsInherited()) return false;
  const MarkedLock guard(&mutex_);
  return VisibleHold().held();
}

FencingToken LockOwners::token() {
  if (process_.IsInherited()) return first_hold_.token();
  const MarkedLock guard(&mutex_);
  return VisibleHold().token();
}

const DistributedLock& LockOwners::hold() {
  if (process_.IsInherited()) return first_hold_;
  const MarkedLock guard(&mutex_);
  return VisibleHold();
}

std::list<LockOwners::Owner>::iterator LockOwners::Find(uint64_t thread) {
  return std::find_if(owners_.begin(), owners_.end(),
                      [&](const Owner& owner) { return owner.thread == thread; });
}

LockOwners::Thread& LockOwners::Caller() {
  if (!threads_.contains(CallerId())) {
    std::erase_if(threads_, [](const auto& entry) { return entry.second.lifetime.expired(); });
    threads_[CallerId()].lifetime = LockingThread::Current().lifetime();
  }
  return threads_[CallerId()];
}

const DistributedLock& LockOwners::VisibleHold() {
  const auto self = Find(CallerId());
  return self != owners_.end() && self->hold.has_value() ? *self->hold : first_hold_;
}

}  // namespace lockd::internal
