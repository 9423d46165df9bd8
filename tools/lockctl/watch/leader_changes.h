// LeaderChanges selects the events of a lock that matter to an election. The holder of the lock is
// the leader.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_

#include "protocol/view/records.h"

namespace lockd::lockctl {

class LeaderChanges {
 public:
  // Returns true if the event changes the leader or its value, or gives the leader's state at the
  // start or restart of the watch. Must be called for each event, in order.
  [[nodiscard]] bool IsChange(const LockEvent& event);

 private:
  FencingToken token_;  // Zero if there is no leader.
  SessionId session_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
