// Watches: requests for events of locks, each answered when there is one, or when its time is over.
//
//   a request ──► is looked at ──► answered: with events, or its time is over, or what was then is
//                   ▲      │                 not known here any more
//       an event    │      ▼ nothing yet
//       for it ──── waits, by name or prefix
//
// Any node answers, from the entries that it has applied. What is done for watches in one turn is
// bounded, however many there are and however far back they begin. The rest follows in the next
// turn, which is due at once.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_WATCHES_WATCHES_H_
#define LOCKD_SERVER_NODE_WATCHES_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/history/change_history.h"
#include "server/node/requests/pending_requests.h"
#include "server/node/types.h"
#include "server/node/watches/lock_filter.h"
#include "server/node/watches/watch_index.h"
#include "server/node/watches/watch_page.h"

namespace lockd::node {

struct WatchLimits {
  size_t watches_max = 16'384;
  size_t watches_of_connection_max = 1'024;
  // Each costs every change of a lock a look-up. One connection must not take them all.
  size_t prefix_lengths_max = 64;
  size_t prefix_lengths_of_connection_max = 16;
  // Of a turn: bytes of changes that are read, and of answers.
  size_t turn_bytes_max = 512 * 1024;
};

class Watches {
 public:
  // `history` must outlive this object.
  explicit Watches(const ChangeHistory& history, const WatchLimits& limits = {})
      : history_(history), limits_(limits) {}

  // -- what the node applies --
  // Wakes the watches of the lock `name`, which the entry at `index` has changed. The entry must be
  // in the history by the next call of OnTime().
  void OnChange(raft::Index index, absl::string_view name);
  // Wakes all watches, which will then report a gap. Call this before restarting the history.
  void OnStateReplaced();

  // -- requests --
  // Its fields are in their ranges. Empty, or of what there is too much already.
  [[nodiscard]] absl::string_view Add(const RequestRef& request, const pb::WatchRequest& wire);
  void OnClientClosed(ConnectionId client);

  // -- time, after all else in a turn --
  struct Answer {
    RequestRef request;
    LockFilter filter;
    pb::WatchReply reply;  // without a stamp
  };
  [[nodiscard]] std::vector<Answer> OnTime(LocalTime now);
  [[nodiscard]] LocalTime NextWakeup() const;

  [[nodiscard]] size_t count() const { return watches_.size(); }

 private:
  struct Watch {
    RequestRef request;
    LockFilter filter;
    WatchPlace place;
    int64_t wait_ms = 0;
    // Set when it is looked at for the first time.
    std::optional<LocalTime> deadline;
    bool is_waiting = false;  // in waiting_ and deadlines_; otherwise in to_look_at_
  };
  using Iterator = std::map<WatchId, Watch>::iterator;
  // Of the prefixes that are watched, and how many watches have a prefix so long.
  using PrefixLengths = absl::btree_map<size_t, size_t>;
  struct OfConnection {
    absl::btree_set<WatchId> watches;
    PrefixLengths prefix_lengths;
  };

  // True: there is something to answer.
  [[nodiscard]] bool Look(Watch& watch, size_t* work_left, pb::WatchReply* reply) const;
  void Wait(Iterator watch);
  // It knows all before this entry.
  void Wake(WatchId id, raft::Index index);
  void Remove(Iterator watch);
  static void RemoveLength(size_t length, PrefixLengths* lengths);

  const ChangeHistory& history_;
  const WatchLimits limits_;
  LocalTime now_;
  WatchId last_id_ = 0;
  std::map<WatchId, Watch> watches_;
  absl::flat_hash_map<ConnectionId, OfConnection> of_connection_;
  PrefixLengths prefix_lengths_;
  std::deque<WatchId> to_look_at_;  // also some that are gone
  WatchIndex waiting_;
  absl::btree_set<std::pair<LocalTime, WatchId>> deadlines_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_WATCHES_WATCHES_H_
