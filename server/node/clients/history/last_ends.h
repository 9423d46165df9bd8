// LastEnds: reports which holds have ended recently, for `lockctl explain` and the web UI.
//
// There is no index by name, because every release would pay for it. A search walks backwards
// through the ChangeHistory of all locks, as far as its budget allows. Lost holds, which ended
// without a release, matter most, so this class also keeps the newest kLostKept of them. A search
// finds those even if they are older than its budget reaches.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_LAST_ENDS_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_LAST_ENDS_H_

#include <cstddef>
#include <deque>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/history/change_history.h"
#include "server/state/lock_changes.h"

namespace lockd::node {

// The number of changes that searches may read. An entry is always read whole, so a search can
// exceed a limit by one entry.
struct LastEndsLimits {
  size_t search_changes_max = 25'000;
  size_t turn_changes_max = 50'000;  // for all searches of one loop iteration
};

class LastEnds {
 public:
  static constexpr size_t kLostKept = 20;

  // `history` must outlive this object.
  explicit LastEnds(const ChangeHistory& history, const LastEndsLimits& limits = {})
      : history_(history), limits_(limits) {}

  // Call for each change that the entry at `index` has made, including replayed entries.
  void OnChange(raft::Index index, const state::LockChange& change, WallTime wall_time = {});
  // Renews the budget of the loop iteration.
  void EndTurn() { changes_left_ = limits_.turn_changes_max; }

  // Adds up to `count_max` ended holds of the lock `name` to `reply`, newest first. If the budget
  // runs out, the search stops early. The list is complete for the entries after the reply's
  // `last_ends_after_index`. Returns the number of changes that the search has read.
  size_t Find(absl::string_view name, size_t count_max, pb::GetLockReply* reply);
  // Returns the last kLostKept lost holds of all locks, oldest first.
  [[nodiscard]] const std::deque<pb::LockEvent>& lost() const { return lost_; }
  [[nodiscard]] const ChangeHistory& history() const { return history_; }

 private:
  const ChangeHistory& history_;
  const LastEndsLimits limits_;
  size_t changes_left_ = limits_.turn_changes_max;
  std::deque<pb::LockEvent> lost_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_LAST_ENDS_H_
