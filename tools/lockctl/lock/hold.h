// Hold is a granted lock together with the session that lockctl opened for it.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_

#include <chrono>

#include <lockd/boot_clock.h>
#include <lockd/distributed_lock.h>
#include <lockd/session.h>
#include "tools/lockctl/lock/stop_times.h"

namespace lockd::lockctl {

struct Hold {
  // The handles can outlive the session's deadline by `linger`. These two do not.
  [[nodiscard]] SessionValidity validity() const {
    SessionValidity validity = session.validity();
    if (validity.safe_until != BootClock::time_point()) validity.safe_until -= linger;
    return validity;
  }
  [[nodiscard]] bool is_safe() const {
    return lock.held() && BootClock::now() < validity().safe_until;
  }
  [[nodiscard]] bool is_session_lost() const { return session.state() == SessionState::kLost; }
  // Returns true if the cluster has been silent for so long that a command would get TERM.
  [[nodiscard]] bool is_term_due() const {
    const SessionValidity times = validity();
    return BootClock::now() >= ComputeStopTimes(times.last_answer, times.safe_until).term;
  }

  Session session;                   // Empty if the cluster was not reached.
  DistributedLock lock;              // Empty if the lock was not granted.
  BootClock::time_point granted_at;  // when the grant arrived
  std::chrono::milliseconds linger{0};
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_HOLD_H_
