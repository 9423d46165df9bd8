#include <lockd/multi_lock.h>

#include <utility>

#include <lockd/lockable.h>
#include "client/api/lock_owners.h"

namespace lockd {

MultiLock::MultiLock(BlockingSession session, std::vector<Claim> claims)
    : session_(std::move(session)),
      claims_(std::move(claims)),
      owners_(std::make_unique<internal::LockOwners>()) {}

MultiLock::~MultiLock() = default;

void MultiLock::lock() {
  internal::LockOrThrow(Acquire(kWaitWithoutLimit));
}

bool MultiLock::TryFor(std::chrono::milliseconds wait) {
  return Acquire(wait).granted();
}

AcquireResult MultiLock::Acquire(std::chrono::milliseconds wait) {
  return owners_->Lock(internal::Ownership::kExclusive, wait, [&](std::chrono::milliseconds left) {
    return session_.Acquire(LockRequest{.claims = claims_, .options = {.wait = left}});
  });
}

void MultiLock::unlock() {
  owners_->Unlock();
}

bool MultiLock::held() const {
  return owners_->slot().held();
}

FencingToken MultiLock::token() const {
  return owners_->slot().token();
}

const DistributedLock& MultiLock::distributed_lock() const {
  return owners_->slot().get();
}

}  // namespace lockd
