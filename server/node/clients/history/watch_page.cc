#include "server/node/clients/history/watch_page.h"

#include <algorithm>

#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// The space for events in a reply. The rest is for the header, the stamp and the position.
constexpr size_t kEventsBytesMax = kClientFrameBytesMax - 256;
constexpr size_t kEventHeadBytes = 4;
static_assert(kLockNameBytesMax + kValueBytesMax + kOwnerIdBytesMax + 256 < kEventsBytesMax,
              "one event fits into any empty reply");

// Adds the events of one entry, and returns false if they do not all fit. In that case the whole
// entry is left for the next reply, unless `reply` had no events before: then `reply` keeps those
// that fit, and `*place` points into the entry.
bool AddEntry(const ChangeHistory::Entry& entry, const LockFilter& filter, size_t* bytes,
              WatchPlace* place, pb::WatchReply* reply) {
  const int before = reply->events_size();
  const size_t known = entry.index == place->after + 1 ? place->changes : 0;
  absl::string_view changes = entry.changes;
  state::LockChange change;
  for (size_t position = 0; state::NextLockChange(&changes, &change); ++position) {
    if (position < known || !filter.Matches(change.name)) continue;
    pb::LockEvent* const event = reply->add_events();
    FillEvent(entry.index, change, event);
    *bytes += event->ByteSizeLong() + kEventHeadBytes;
    if (*bytes <= kEventsBytesMax) continue;
    const int kept = before > 0 ? before : reply->events_size() - 1;
    reply->mutable_events()->DeleteSubrange(kept, reply->events_size() - kept);
    *place = {.after = entry.index - 1, .changes = before > 0 ? 0 : position};
    return false;
  }
  *place = {.after = entry.index};
  return true;
}

}  // namespace

void ReadEvents(const ChangeHistory& history, const LockFilter& filter, size_t* work_left,
                WatchPlace* place, pb::WatchReply* reply) {
  size_t bytes = 0;
  for (auto entry = history.After(place->after); entry != history.end(); ++entry) {
    if (*work_left == 0) return;
    *work_left -= std::min(*work_left, entry->changes.size());
    if (!AddEntry(*entry, filter, &bytes, place, reply)) return;
  }
  if (place->after < history.through_index()) *place = {.after = history.through_index()};
}

}  // namespace lockd::node
