#include <lockd/multi_lock.h>

#include <utility>

#include "client/api/lock_owners.h"
#include "client/api/mutex_errors.h"
#include "client/api/session_source.h"

namespace lockd {

using internal::LockDeadline;
using internal::LockOwners;
using internal::SessionSource;

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims)
    : owners_(std::make_shared<LockOwners>(SessionSource::Of(client), std::move(claims))) {}

MultiLock::MultiLock(BlockingClient& client, std::vector<Claim> claims, SessionOptions options)
    : owners_(std::make_shared<LockOwners>(SessionSource::Of(client, std::move(options)),
                                           std::move(claims))) {}

MultiLock::MultiLock(BlockingSession session, std::vector<Claim> claims)
    : owners_(
          std::make_shared<LockOwners>(SessionSource::Of(std::move(session)), std::move(claims))) {}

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
