// ChangeHistory: the recent changes of locks. Watches and LastEnds read it.
//
// It stores each entry's changes in the encoding that LockDatabase::Apply() produces, so recording
// them costs one append. A snapshot contains no changes, so after the node loads or installs one,
// the history starts with the next entry.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_CHANGE_HISTORY_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_CHANGE_HISTORY_H_

#include <cstddef>
#include <deque>
#include <string>

#include "consensus/raft/types.h"
#include "protocol/base/time.h"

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
    size_t count = 0;     // the number of changes
    std::string changes;  // decoded by state::NextLockChange
    WallTime wall_time{};
  };
  using Iterator = std::deque<Entry>::const_iterator;

  explicit ChangeHistory(const HistoryLimits& limits = {}) : limits_(limits) {}

  // Records an applied entry, which may have no changes. Indexes must ascend.
  void Add(raft::Index index, size_t count, std::string changes, WallTime wall_time = {});
  // Clears the history, because the state was replaced by the state after entry `applied`.
  void Restart(raft::Index applied);

  // The history is complete for the entries in (begin_index, through_index].
  [[nodiscard]] raft::Index begin_index() const { return begin_; }
  [[nodiscard]] raft::Index through_index() const { return through_; }
  // Returns the first entry after `index` that has changes, or end().
  [[nodiscard]] Iterator After(raft::Index index) const;
  [[nodiscard]] Iterator begin() const { return entries_.begin(); }
  [[nodiscard]] Iterator end() const { return entries_.end(); }
  [[nodiscard]] size_t count() const { return count_; }

 private:
  [[nodiscard]] static size_t BytesOf(const Entry& entry) {
    return sizeof(Entry) + entry.changes.capacity();
  }

  const HistoryLimits limits_;
  std::deque<Entry> entries_;  // ascending; omits entries without changes
  size_t count_ = 0;           // sums over entries_
  size_t bytes_ = 0;
  raft::Index begin_;
  raft::Index through_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_CHANGE_HISTORY_H_
