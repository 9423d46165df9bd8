#include "server/node/clients/history/recent_events.h"

#include <algorithm>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

static_assert(kRecentEventsMax * (kOwnerIdBytesMax + 128) + 1024 < kClientFrameBytesMax);

// Returns the changes of `name` in one entry, oldest first, without names and values.
std::vector<state::LockChange> TimelineChangesIn(const ChangeHistory::Entry& entry,
                                                 absl::string_view name) {
  std::vector<state::LockChange> found;
  absl::string_view changes = entry.changes;
  for (state::LockChange change; state::NextLockChange(&changes, &change);) {
    if (change.kind == state::LockChangeKind::kValue || change.name != name) continue;
    change.name = {};
    change.value = {};
    found.push_back(change);
  }
  return found;
}

}  // namespace

size_t FindRecentEvents(const ChangeHistory& history, const pb::GetLockRequest& query,
                        size_t changes_max, pb::GetLockReply* reply) {
  const int count_max = static_cast<int>(std::min<size_t>(query.events_max(), kRecentEventsMax));
  const raft::Index through{query.events_through_index()};
  auto entry = through.is_zero() ? history.end() : history.After(through);
  size_t read = 0;
  while (entry != history.begin()) {
    --entry;
    if (read >= changes_max || reply->events_size() == count_max) {
      reply->set_events_next_index(entry->index.value());
      break;
    }
    read += entry->count;
    std::vector<state::LockChange> changes = TimelineChangesIn(*entry, query.name());
    for (; !changes.empty() && reply->events_size() < count_max; changes.pop_back()) {
      pb::LockEvent* const event = reply->add_events();
      FillEvent(entry->index, changes.back(), event);
      event->set_timestamp(entry->wall_time.value());
    }
    reply->set_events_since(entry->wall_time.value());
  }
  return read;
}

}  // namespace lockd::node
