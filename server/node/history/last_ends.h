// FindLastEnds: which holds of a lock have ended last, from what a node keeps for watches.
//
// There is no index by name, which every release would have to pay for. The search goes back
// through the changes of all locks, as far as its budget allows.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HISTORY_LAST_ENDS_H_
#define LOCKD_SERVER_NODE_HISTORY_LAST_ENDS_H_

#include <cstddef>

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"
#include "server/node/history/change_history.h"
#include "server/node/history/lock_tally.h"

namespace lockd::node {

// Fills `last_ends` of the reply, up to `count_max`, and `last_ends_after_index`. Returns how many
// changes it has read: an entry that is begun is read whole, so at most one entry more than
// `changes_max`.
[[nodiscard]] size_t FindLastEnds(const ChangeHistory& history, const LockTally& tally,
                                  absl::string_view name, size_t count_max, size_t changes_max,
                                  pb::GetLockReply* reply);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HISTORY_LAST_ENDS_H_
