// LeaderChanges: which of the things that happen to a lock concern the election that it is. Whoever
// holds it leads.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_

#include "protocol/view/records.h"

namespace lockd::lockctl {

class LeaderChanges {
 public:
  // Whether there is another leader, or none, or the leader has another value.
  [[nodiscard]] bool IsChange(const LockEvent& event);

 private:
  FencingToken token_;  // zero: nobody leads
  SessionId session_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_LEADER_CHANGES_H_
