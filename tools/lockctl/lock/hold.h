// Hold is a granted lock together with the session that lockctl opened for it.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_

#include <lockd/boot_clock.h>
#include <lockd/distributed_lock.h>
#include <lockd/session.h>

namespace lockd::lockctl {

struct Hold {
  Session session;                   // Empty if the cluster was not reached.
  DistributedLock lock;              // Empty if the lock was not granted.
  BootClock::time_point granted_at;  // when the grant arrived
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_
