#include <lockd/lockable.h>

#include <algorithm>
#include <system_error>
#include <utility>

namespace lockd {

DistributedLock internal::LockOrThrow(AcquireResult result) {
  if (result.granted()) return std::move(result.lock);
  throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again),
                          std::string(result.ToStatus().ToString()));
}

Lockable::Lockable(BlockingSession session, std::string name)
    : session_(std::move(session)), name_(std::move(name)) {}

void Lockable::lock() {
  Lock(LockMode::kExclusive);
}

bool Lockable::try_lock() {
  return TryFor(kTry, LockMode::kExclusive);
}

void Lockable::Lock(LockMode mode) {
  lock_ = internal::LockOrThrow(session_.Acquire(name_, {.mode = mode}));
}

bool Lockable::TryFor(std::chrono::milliseconds wait, LockMode mode) {
  AcquireResult result = session_.Acquire(name_, {.wait = std::max(wait, kTry), .mode = mode});
  if (!result.granted()) return false;
  lock_ = std::move(result.lock);
  return true;
}

void Lockable::unlock() {
  lock_.Reset();
}

}  // namespace lockd
