#include <lockd/multi_lock.h>

#include <utility>

#include "client/api/lock_owners.h"
#include "client/api/locking_thread.h"
#include "client/api/session_source.h"

namespace lockd {

using internal::LockOwners;
using internal::SessionSource;

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims)
    : claims_(std::move(claims)),
      owners_(std::make_unique<LockOwners>(SessionSource::Of(client))) {}

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims, SessionOptions options)
    : claims_(std::move(claims)),
      owners_(std::make_unique<LockOwners>(SessionSource::Of(client, std::move(options)))) {}

MultiLock::MultiLock(BlockingSession session, std::vector<Claim> claims)
    : claims_(std::move(claims)),
      owners_(std::make_unique<LockOwners>(SessionSource::Of(std::move(session)))) {}

MultiLock::MultiLock(BlockingClient& client, internal::NameList names)
    : MultiLock(client, LockRequest::For(names).claims) {}

MultiLock::MultiLock(BlockingClient& client, internal::NameList names, SessionOptions options)
    : MultiLock(client, LockRequest::For(names).claims, std::move(options)) {}

MultiLock::MultiLock(BlockingSession session, internal::NameList names)
    : MultiLock(std::move(session), LockRequest::For(names).claims) {}

MultiLock::~MultiLock() = default;

void MultiLock::lock() {
  internal::GrantedOrThrow(Acquire(kWaitWithoutLimit, {}), {});
}

bool MultiLock::lock_or_stop(const std::stop_token& stop) {
  return internal::GrantedOrThrow(Acquire(kWaitWithoutLimit, stop), stop);
}

AcquireStatus MultiLock::Attempt(std::chrono::milliseconds wait, const std::stop_token& stop) {
  return Acquire(wait, stop).status;
}

AcquireResult MultiLock::Acquire(std::chrono::milliseconds wait, const std::stop_token& stop) {
  const LockRequest request{.claims = claims_};
  return owners_->Lock(internal::Ownership::kExclusive, request,
                       internal::LockDeadline(wait, stop));
}

void MultiLock::unlock() {
  owners_->Unlock();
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
