// Disconnects: logs what the end of a connection means for its sessions.
//
// A disconnect grace starts at once. A waiting session becomes absent only after a second, because
// a client that moves to another connection attaches sooner, and must not be overtaken.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_DISCONNECTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_DISCONNECTS_H_

#include <deque>

#include "protocol/base/time.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/context.h"

namespace lockd::node {

class Disconnects {
 public:
  // All arguments must outlive this object.
  Disconnects(const NodeContext& context, ClientLinks& links, GroupCommit& group_commit)
      : context_(context), links_(links), group_commit_(group_commit) {}

  // Adds the commands that are due, within the budget of the loop iteration.
  void Report();
  [[nodiscard]] LocalTime NextWakeup() const {
    if (links_.has_orphans()) return context_.now;
    return departures_.empty() ? kNeverLocal : departures_.front().absent_at;
  }

 private:
  struct Departure {
    SessionBinding binding;
    LocalTime absent_at;
  };

  void OnOrphan(const Orphan& orphan);
  // Returns nullptr if the session has ended or attached again, or if this node does not serve.
  [[nodiscard]] const state::Session* SessionOf(const SessionBinding& binding) const;

  const NodeContext& context_;
  ClientLinks& links_;
  GroupCommit& group_commit_;
  std::deque<Departure> departures_;  // oldest first
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_DISCONNECTS_H_
