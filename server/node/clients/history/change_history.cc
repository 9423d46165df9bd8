#include "server/node/clients/history/change_history.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace lockd::node {

void ChangeHistory::Add(raft::Index index, size_t count, std::string changes, WallTime wall_time) {
  LOCKD_CHECK(index > through_, "entry ", index, " after ", through_);
  through_ = index;
  if (count == 0) return;
  entries_.push_back(
      {.index = index, .count = count, .changes = std::move(changes), .wall_time = wall_time});
  count_ += count;
  bytes_ += BytesOf(entries_.back());
  while (count_ > limits_.changes_max || bytes_ > limits_.bytes_max) {
    const Entry& oldest = entries_.front();
    begin_ = oldest.index;
    count_ -= oldest.count;
    bytes_ -= BytesOf(oldest);
    entries_.pop_front();
  }
}

void ChangeHistory::Restart(raft::Index applied) {
  entries_.clear();
  count_ = 0;
  bytes_ = 0;
  begin_ = applied;
  through_ = applied;
}

ChangeHistory::Iterator ChangeHistory::After(raft::Index index) const {
  return std::upper_bound(
      entries_.begin(), entries_.end(), index,
      [](raft::Index sought, const Entry& entry) { return sought < entry.index; });
}

}  // namespace lockd::node
