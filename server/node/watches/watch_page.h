// What one answer to a watch has: events from a place in the history on, as many as fit.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_WATCHES_WATCH_PAGE_H_
#define LOCKD_SERVER_NODE_WATCHES_WATCH_PAGE_H_

#include <cstddef>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/history/change_history.h"
#include "server/node/watches/lock_filter.h"

namespace lockd::node {

// All up to entry `after` is known, and so are the first `changes` of the entry after that, of
// whatever locks: so the place means the same at every node.
struct WatchPlace {
  raft::Index after;
  size_t changes = 0;
};

// Adds the events from `*place` on to `reply`, and moves the place behind them. It stops when the
// reply is full, when `*work_left` bytes of changes have been read, and at the end of the history.
// An entry is in the reply as a whole, unless it alone is too long for one.
void ReadEvents(const ChangeHistory& history, const LockFilter& filter, size_t* work_left,
                WatchPlace* place, pb::WatchReply* reply);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_WATCHES_WATCH_PAGE_H_
