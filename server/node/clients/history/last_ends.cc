#include "server/node/clients/history/last_ends.h"

#include <algorithm>
#include <vector>

#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// Returns the ends of holds of `name` in one entry, oldest first.
std::vector<state::LockChange> EndsIn(const ChangeHistory::Entry& entry, absl::string_view name) {
  std::vector<state::LockChange> ends;
  absl::string_view changes = entry.changes;
  for (state::LockChange change; state::NextLockChange(&changes, &change);) {
    const bool is_end = change.kind == state::LockChangeKind::kReleased ||
                        change.kind == state::LockChangeKind::kEnded;
    if (is_end && change.name == name) ends.push_back(change);
  }
  return ends;
}

}  // namespace

void LastEnds::OnChange(raft::Index index, const state::LockChange& change, WallTime wall_time) {
  if (change.kind != state::LockChangeKind::kEnded) return;
  FillEvent(index, change, &lost_.emplace_back());
  lost_.back().set_timestamp(wall_time.value());
  if (lost_.size() > kLostKept) lost_.pop_front();
}

size_t LastEnds::Find(absl::string_view name, size_t count_max, pb::GetLockReply* reply) {
  const size_t changes_max = std::min(limits_.search_changes_max, changes_left_);
  const auto has_room = [&] { return static_cast<size_t>(reply->last_ends_size()) < count_max; };
  raft::Index unread = history_.begin_index();  // the newest entry that may have further ends
  size_t read = 0;
  for (auto entry = history_.end(); entry != history_.begin();) {
    --entry;
    if (read >= changes_max || !has_room()) {
      unread = entry->index;
      break;
    }
    read += entry->count;
    std::vector<state::LockChange> ends = EndsIn(*entry, name);
    for (; !ends.empty() && has_room(); ends.pop_back()) {
      FillEvent(entry->index, ends.back(), reply->add_last_ends());
    }
    if (!ends.empty()) {
      unread = entry->index;
      break;
    }
  }
  reply->set_last_ends_after_index(unread.value());
  for (auto end = lost_.rbegin(); end != lost_.rend() && has_room(); ++end) {
    if (end->index() <= unread.value() && end->lock_id() == name) *reply->add_last_ends() = *end;
  }
  // The name is redundant, and long names would take up much of the frame. Only some ends have a time.
  for (pb::LockEvent& end : *reply->mutable_last_ends()) {
    end.clear_lock_id();
    end.clear_timestamp();
  }
  changes_left_ -= std::min(changes_left_, read);
  return read;
}

}  // namespace lockd::node
