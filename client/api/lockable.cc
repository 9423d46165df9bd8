#include <lockd/lockable.h>

#include <utility>

#include "client/api/lock_owners.h"
#include "client/api/locking_thread.h"
#include "client/api/session_source.h"

namespace lockd {

using internal::LockOwners;
using internal::SessionSource;

Lockable::Lockable(BlockingClient& client, std::string name)
    : name_(std::move(name)), owners_(std::make_unique<LockOwners>(SessionSource::Of(client))) {}

Lockable::Lockable(BlockingClient& client, std::string name, SessionOptions options)
    : name_(std::move(name)),
      owners_(std::make_unique<LockOwners>(SessionSource::Of(client, std::move(options)))) {}

Lockable::Lockable(BlockingSession session, std::string name)
    : name_(std::move(name)),
      owners_(std::make_unique<LockOwners>(SessionSource::Of(std::move(session)))) {}

Lockable::~Lockable() = default;

void Lockable::lock() {
  Lock(LockMode::kExclusive);
}

bool Lockable::lock_or_stop(const std::stop_token& stop) {
  return LockOrStop(LockMode::kExclusive, stop);
}

void Lockable::Lock(LockMode mode) {
  LockOrStop(mode, {});
}

bool Lockable::LockOrStop(LockMode mode, const std::stop_token& stop) {
  return internal::GrantedOrThrow(Acquire(kWaitWithoutLimit, mode, stop), stop);
}

bool Lockable::TryFor(std::chrono::milliseconds wait, LockMode mode) {
  return Attempt(wait, {}, mode) == AcquireStatus::kGranted;
}

AcquireStatus Lockable::Attempt(std::chrono::milliseconds wait, const std::stop_token& stop,
                                LockMode mode) {
  return Acquire(wait, mode, stop).status;
}

AcquireResult Lockable::Acquire(std::chrono::milliseconds wait, LockMode mode,
                                const std::stop_token& stop) {
  using internal::Ownership;
  const Ownership ownership =
      mode == LockMode::kShared ? Ownership::kShared : Ownership::kExclusive;
  return owners_->Lock(ownership, {.claims = {{name_, mode}}}, internal::LockDeadline(wait, stop));
}

void Lockable::unlock() {
  owners_->Unlock();
}

bool Lockable::held() const {
  return owners_->held();
}

FencingToken Lockable::token() const {
  return owners_->token();
}

const DistributedLock& Lockable::distributed_lock() const {
  return owners_->hold();
}

}  // namespace lockd
