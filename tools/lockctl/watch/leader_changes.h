// LeaderChanges selects the events of a lock that matter to an election. The exclusive holder of the lock is
// the leader.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_

#include <map>
#include <optional>
#include <string>

#include "protocol/view/records.h"

namespace lockd::lockctl {

class LeaderChanges {
 public:
  // Returns an event if this one changes the leader or its value, or gives the leader's state at the
  // start or restart of the watch. If only other modes are held, the state is that of a free lock.
  // Must be called for each event, in order.
  [[nodiscard]] std::optional<LockEvent> ChangeOf(LockEvent event);

 private:
  FencingToken token_;  // Zero if there is no leader.
  // The values of the holders. The event of an upgrade has no value, and a new token.
  std::map<SessionId, std::string> values_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
