#include <lockd/multi_lock.h>

#include <algorithm>
#include <utility>

#include <lockd/lockable.h>

namespace lockd {

MultiLock::MultiLock(BlockingSession session, std::vector<Claim> claims)
    : session_(std::move(session)), claims_(std::move(claims)) {}

void MultiLock::lock() {
  lock_ = internal::LockOrThrow(session_.Acquire(LockRequest{.claims = claims_}));
}

bool MultiLock::try_lock() {
  return TryFor(kTry);
}

bool MultiLock::TryFor(std::chrono::milliseconds wait) {
  AcquireResult result =
      session_.Acquire(LockRequest{.claims = claims_, .options = {.wait = std::max(wait, kTry)}});
  if (!result.granted()) return false;
  lock_ = std::move(result.lock);
  return true;
}

void MultiLock::unlock() {
  lock_.Reset();
}

}  // namespace lockd
