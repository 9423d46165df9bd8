#include <lockd/lockable.h>

#include <utility>
#include <vector>

#include "client/api/lock_owners.h"
#include "client/api/mutex_errors.h"
#include "client/api/session_source.h"

namespace lockd {

using internal::LockDeadline;
using internal::LockOwners;
using internal::SessionSource;

namespace {

std::shared_ptr<LockOwners> OwnersOf(std::shared_ptr<SessionSource> sessions, std::string name) {
  return std::make_shared<LockOwners>(std::move(sessions), std::vector<Claim>{{std::move(name)}});
}

}  // namespace

Lockable::Lockable(BlockingClient& client, std::string name)
    : owners_(OwnersOf(SessionSource::Of(client), std::move(name))) {}

Lockable::Lockable(BlockingClient& client, std::string name, SessionOptions options)
    : owners_(OwnersOf(SessionSource::Of(client, std::move(options)), std::move(name))) {}

Lockable::Lockable(BlockingSession session, std::string name)
    : owners_(OwnersOf(SessionSource::Of(std::move(session)), std::move(name))) {}

Lockable::~Lockable() {
  LockOwners::Retire(owners_);
}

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
  return internal::GrantedOrThrow(owners_->Lock(LockDeadline(kWaitWithoutLimit, stop), mode), stop);
}

bool Lockable::TryFor(std::chrono::milliseconds wait, LockMode mode) {
  return Attempt(wait, {}, mode) == AcquireStatus::kGranted;
}

AcquireStatus Lockable::Attempt(std::chrono::milliseconds wait, const std::stop_token& stop,
                                LockMode mode) {
  return internal::RecordStatus(owners_->Lock(LockDeadline(wait, stop), mode));
}

void Lockable::unlock() {
  owners_->Unlock();
}

void Lockable::hand_on() {
  owners_->HandOn();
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
