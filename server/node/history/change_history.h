// ChangeHistory: the recent changes of locks. Watches and LastEnds read it.
//
// It has the changes of the last entries as apply gives them, so keeping them costs an append. When
// there are too many, the oldest entry goes. After a start, or a snapshot from the leader, it is
// empty again: a state does not tell what has changed.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HISTORY_CHANGE_HISTORY_H_
#define LOCKD_SERVER_NODE_HISTORY_CHANGE_HISTORY_H_

#include <cstddef>
#include <deque>
#include <string>

#include "consensus/raft/types.h"

namespace lockd::node {

// The history drops its oldest entries when it exceeds either limit.
struct HistoryLimits {
  size_t changes_max = 100'000;
  size_t bytes_max = 64 * 1024 * 1024;
};

class ChangeHistory {
 public:
  struct Entry {
    raft::Index index;
    size_t count = 0;     // how many changes
    std::string changes;  // state::NextLockChange reads them
  };
  using Iterator = std::deque<Entry>::const_iterator;

  explicit ChangeHistory(const HistoryLimits& limits = {}) : limits_(limits) {}

  // This entry has been applied after the one of the last call. It may have no changes.
  void Add(raft::Index index, size_t count, std::string changes);
  // The state is that after `applied`, and how it came to be is not known here.
  void Restart(raft::Index applied);

  // All changes of entries in (begin, through] are here.
  [[nodiscard]] raft::Index begin_index() const { return begin_; }
  [[nodiscard]] raft::Index through_index() const { return through_; }
  // The first one after `index` that has changes, up to end().
  [[nodiscard]] Iterator After(raft::Index index) const;
  [[nodiscard]] Iterator begin() const { return entries_.begin(); }
  [[nodiscard]] Iterator end() const { return entries_.end(); }
  [[nodiscard]] size_t count() const { return count_; }

 private:
  [[nodiscard]] static size_t BytesOf(const Entry& entry) {
    return sizeof(Entry) + entry.changes.capacity();
  }

  const HistoryLimits limits_;
  std::deque<Entry> entries_;  // ascending; none is without changes
  size_t count_ = 0;           // sums over entries_
  size_t bytes_ = 0;
  raft::Index begin_;
  raft::Index through_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HISTORY_CHANGE_HISTORY_H_
