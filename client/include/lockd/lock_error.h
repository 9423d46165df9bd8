// LastLockError explains a failure of Lockable, SharedLockable, MultiLock or CachedLock.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_ERROR_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_ERROR_H_

#include "absl/status/status.h"

namespace lockd {

// Returns why the calling thread last failed to lock a mutex, as AcquireResult::ToStatus() does. Like
// errno, it is not reset by a success.
[[nodiscard]] absl::Status LastLockError();

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_ERROR_H_
