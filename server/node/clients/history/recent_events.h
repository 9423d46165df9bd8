// Finds the recent events of one lock in the change history, for GetLock with `events_max`.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_RECENT_EVENTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_RECENT_EVENTS_H_

#include <cstddef>

#include "protocol/lock.pb.h"
#include "server/node/clients/history/change_history.h"

namespace lockd::node {

// Walks backwards through the changes of all locks, and sets the fields of `reply` that start with
// `events`. Returns the number of changes read, which exceeds `changes_max` by at most one entry.
size_t FindRecentEvents(const ChangeHistory& history, const pb::GetLockRequest& query,
                        size_t changes_max, pb::GetLockReply* reply);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_RECENT_EVENTS_H_
