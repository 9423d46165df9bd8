#include <lockd/lockable.h>

#include <system_error>
#include <utility>

#include "client/api/lock_owners.h"

namespace lockd {

DistributedLock internal::LockOrThrow(AcquireResult result) {
  if (result.granted()) return std::move(result.lock);
  throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again),
                          std::string(result.ToStatus().ToString()));
}

Lockable::Lockable(BlockingSession session, std::string name)
    : session_(std::move(session)),
      name_(std::move(name)),
      owners_(std::make_unique<internal::LockOwners>()) {}

Lockable::~Lockable() = default;

void Lockable::lock() {
  Lock(LockMode::kExclusive);
}

void Lockable::Lock(LockMode mode) {
  internal::LockOrThrow(Acquire(kWaitWithoutLimit, mode));
}

bool Lockable::TryFor(std::chrono::milliseconds wait, LockMode mode) {
  return Acquire(wait, mode).granted();
}

AcquireResult Lockable::Acquire(std::chrono::milliseconds wait, LockMode mode) {
  using internal::Ownership;
  const Ownership ownership =
      mode == LockMode::kShared ? Ownership::kShared : Ownership::kExclusive;
  return owners_->Lock(ownership, wait, [&](std::chrono::milliseconds left) {
    return session_.Acquire(name_, {.wait = left, .mode = mode});
  });
}

void Lockable::unlock() {
  owners_->Unlock();
}

bool Lockable::held() const {
  return owners_->slot().held();
}

FencingToken Lockable::token() const {
  return owners_->slot().token();
}

const DistributedLock& Lockable::distributed_lock() const {
  return owners_->slot().get();
}

}  // namespace lockd
