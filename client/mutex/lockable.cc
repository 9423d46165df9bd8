#include <lockd/lockable.h>

#include <utility>
#include <vector>

#include <lockd/multi_lock.h>
#include "client/mutex/lock_owners.h"
#include "client/mutex/mutex_errors.h"
#include "client/mutex/mutex_sessions.h"

namespace lockd {

using internal::LockDeadline;
using internal::LockOwners;
using internal::MutexSessions;

namespace {

std::shared_ptr<LockOwners> OwnersOf(MutexSessions sessions, std::string name) {
  return std::make_shared<LockOwners>(std::move(sessions), std::vector<Claim>{{std::move(name)}});
}

}  // namespace

Lockable::Lockable(BlockingClient& client, std::string name)
    : owners_(OwnersOf(MutexSessions(client), std::move(name))) {}

Lockable::Lockable(BlockingClient& client, std::string name, SessionOptions options)
    : owners_(OwnersOf(MutexSessions(client, std::move(options)), std::move(name))) {}

Lockable::Lockable(BlockingSession session, std::string name)
    : owners_(OwnersOf(MutexSessions(std::move(session)), std::move(name))) {}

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

// ---- MultiLock

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims)
    : owners_(std::make_shared<LockOwners>(MutexSessions(client), std::move(claims))) {}

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims, SessionOptions options)
    : owners_(std::make_shared<LockOwners>(MutexSessions(client, std::move(options)),
                                           std::move(claims))) {}

MultiLock::MultiLock(BlockingSession session, std::vector<Claim> claims)
    : owners_(std::make_shared<LockOwners>(MutexSessions(std::move(session)), std::move(claims))) {}

MultiLock::MultiLock(BlockingClient& client, internal::NameList names)
    : MultiLock(client, LockRequest::For(names).claims) {}

MultiLock::MultiLock(BlockingClient& client, internal::NameList names, SessionOptions options)
    : MultiLock(client, LockRequest::For(names).claims, std::move(options)) {}

MultiLock::MultiLock(BlockingSession session, internal::NameList names)
    : MultiLock(std::move(session), LockRequest::For(names).claims) {}

MultiLock::~MultiLock() {
  LockOwners::Retire(owners_);
}

void MultiLock::lock() {
  internal::GrantedOrThrow(owners_->Lock(LockDeadline(kWaitWithoutLimit)), {});
}

bool MultiLock::lock_or_stop(const std::stop_token& stop) {
  return internal::GrantedOrThrow(owners_->Lock(LockDeadline(kWaitWithoutLimit, stop)), stop);
}

AcquireStatus MultiLock::Attempt(std::chrono::milliseconds wait, const std::stop_token& stop) {
  return internal::RecordStatus(owners_->Lock(LockDeadline(wait, stop)));
}

void MultiLock::unlock() {
  owners_->Unlock();
}

void MultiLock::hand_on() {
  owners_->HandOn();
}

bool MultiLock::held() const {
  return owners_->held();
}

FencingToken MultiLock::token() const {
  return owners_->token();
}

const DistributedLock& MultiLock::distributed_lock() const {
  return owners_->hold();
}

}  // namespace lockd
