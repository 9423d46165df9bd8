// Watches: long-polling requests for lock events.
//
//   request ──► search the history ──► reply: with events, at the timeout, or to report
//                   ▲       │                 that the history no longer reaches back so far
//        matching   │       ▼ no events yet
//        event      └──── wait, indexed by name or prefix
//
// Any node serves watches from the entries that it has applied. The work in one loop iteration is
// bounded, regardless of how many watches there are and how far back they start. If work remains,
// the next iteration is due immediately.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCHES_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/types.h"

namespace lockd::node {

// Selects locks by exact name or by prefix.
struct LockFilter {
  std::string text;
  bool is_prefix = false;  // if false, `text` is an exact name

  [[nodiscard]] bool Matches(absl::string_view name) const {
    return is_prefix ? absl::StartsWith(name, text) : name == text;
  }
};

// A position in the history: after entry `after`, and after the first `changes` changes of the next
// entry. `changes` counts the changes of all locks, not only those that the watch selects. A
// position is valid at every node.
struct WatchPlace {
  raft::Index after;
  size_t changes = 0;
};

// Identifies a watch. Ids ascend in order of arrival.
using WatchId = uint64_t;

// WatchIndex: finds the watches that wait for an event of a given lock.
//
// An event costs one lookup for its name, plus one for each distinct prefix length in use. The cost
// does not depend on the number of watches on other locks.
class WatchIndex {
 public:
  void Add(const LockFilter& filter, WatchId watch);
  // The watch must be in the index.
  void Remove(const LockFilter& filter, WatchId watch);
  // Removes and returns the watches whose filters match `name`.
  [[nodiscard]] std::vector<WatchId> Take(absl::string_view name);

 private:
  using Groups = absl::flat_hash_map<std::string, absl::btree_set<WatchId>>;

  static void TakeGroup(absl::string_view text, Groups* groups, std::vector<WatchId>* taken);
  void ForgetLength(size_t length);

  Groups of_name_;
  Groups of_prefix_;
  absl::btree_map<size_t, size_t> prefix_lengths_;  // length -> number of prefixes in of_prefix_
};

struct WatchLimits {
  size_t watches_max = 16'384;
  size_t watches_of_connection_max = kWatchesPerConnectionMax;
  // Each distinct prefix length adds a lookup to every lock change. The limit per connection keeps
  // one client from using up all the lengths that the node allows.
  size_t prefix_lengths_max = 64;
  size_t prefix_lengths_of_connection_max = kWatchPrefixLengthsPerConnectionMax;
  // The budget of one loop iteration: bytes of changes read, plus bytes of replies.
  size_t turn_bytes_max = 512 * 1024;
};

class Watches {
 public:
  // `history` must outlive this object.
  explicit Watches(const ChangeHistory& history, const WatchLimits& limits = {})
      : history_(history), limits_(limits) {}

  // Wakes all waiting watches. Those whose position is older than the new state will report a gap.
  // Call this before ChangeHistory::Restart().
  void OnStateReplaced();

  // -- requests --
  // Adds a validated request. Returns "", or an error message if a limit is reached.
  [[nodiscard]] absl::string_view Add(const RequestRef& request, const pb::WatchRequest& wire);
  void OnClientClosed(ConnectionId client);

  // -- at the end of a loop iteration --
  struct Answer {
    RequestRef request;
    LockFilter filter;
    pb::WatchReply reply;  // without a stamp
  };
  [[nodiscard]] std::vector<Answer> OnTime(LocalTime now);
  [[nodiscard]] LocalTime NextWakeup() const;

  // Returns the part of `turn_bytes_max` that the last OnTime used.
  [[nodiscard]] size_t spent_bytes() const { return spent_bytes_; }

  [[nodiscard]] size_t CountOf(ConnectionId client) const;
  [[nodiscard]] size_t count() const { return watches_.size(); }

 private:
  struct Watch {
    RequestRef request;
    LockFilter filter;
    WatchPlace place;
    int64_t wait_ms = 0;
    // Set by the first Look().
    std::optional<LocalTime> deadline;
    bool is_waiting = false;  // in waiting_ and deadlines_; otherwise in to_look_at_
  };
  using Iterator = std::map<WatchId, Watch>::iterator;
  // Maps each prefix length in use to the number of watches that use it.
  using PrefixLengths = absl::btree_map<size_t, size_t>;
  struct OfConnection {
    absl::btree_set<WatchId> watches;
    PrefixLengths prefix_lengths;
  };

  // Wakes the waiting watches that match the new changes in the history.
  void MatchChanges(size_t* work_left);
  [[nodiscard]] bool has_unmatched() const {
    return !deadlines_.empty() && matched_through_ < history_.through_index();
  }
  // Searches the history for the watch's events. Returns true if `reply` should be sent: it has
  // events, it reports a gap, the watch has timed out, or the request (`after_index` 0) only asks
  // for the current position.
  [[nodiscard]] bool Look(Watch& watch, size_t* work_left, pb::WatchReply* reply) const;
  void Wait(Iterator watch);
  // Schedules a search for a waiting watch. The search skips the entries before `index`, so the
  // caller must know that they have no new events for this watch.
  void Wake(WatchId id, raft::Index index);
  void Remove(Iterator watch);
  static void RemoveLength(size_t length, PrefixLengths* lengths);

  const ChangeHistory& history_;
  const WatchLimits limits_;
  LocalTime now_;
  size_t spent_bytes_ = 0;
  // No waiting watch has a new event in the entries up to this one, or in the first
  // `matched_bytes_` bytes of the next entry that has changes.
  raft::Index matched_through_;
  size_t matched_bytes_ = 0;
  WatchId last_id_ = 0;
  std::map<WatchId, Watch> watches_;
  absl::flat_hash_map<ConnectionId, OfConnection> of_connection_;
  PrefixLengths prefix_lengths_;
  std::deque<WatchId> to_look_at_;  // may contain ids of removed watches
  WatchIndex waiting_;
  absl::btree_set<std::pair<LocalTime, WatchId>> deadlines_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCHES_H_
