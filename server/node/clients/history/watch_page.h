// Builds one reply to a watch: as many events as fit, starting at a position in the history.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_PAGE_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_PAGE_H_

#include <cstddef>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/history/lock_filter.h"

namespace lockd::node {

// A position in the history: after entry `after`, and after the first `changes` changes of the next
// entry. `changes` counts the changes of all locks, not only those that the watch selects. A
// position is valid at every node.
struct WatchPlace {
  raft::Index after;
  size_t changes = 0;
};

// Adds the matching events after `*place` to `reply`, and advances `*place`. Stops when the reply
// is full, when `*work_left` bytes of changes have been read, or at the end of the history. An
// entry is split between replies only if it does not fit into an empty one.
void ReadEvents(const ChangeHistory& history, const LockFilter& filter, size_t* work_left,
                WatchPlace* place, pb::WatchReply* reply);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_PAGE_H_
