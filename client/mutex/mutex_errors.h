// Reports the failures of the mutex types: by an exception from lock(), and by LastLockError().
//
// Threading: any.
#ifndef LOCKD_CLIENT_MUTEX_MUTEX_ERRORS_H_
#define LOCKD_CLIENT_MUTEX_MUTEX_ERRORS_H_

#include <stop_token>

#include <lockd/distributed_lock.h>

namespace lockd::internal {

// Returns the result for a thread that locks a mutex that it already owns.
[[nodiscard]] AcquireResult AlreadyOwned();

// Returns the status of `result`, and stores a failure for LastLockError().
AcquireStatus RecordStatus(const AcquireResult& result);

// Returns true if the lock was granted, or false if `stop` cancelled the call. Otherwise throws a
// std::system_error.
bool GrantedOrThrow(const AcquireResult& result, const std::stop_token& stop);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_MUTEX_MUTEX_ERRORS_H_
