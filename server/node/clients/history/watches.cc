#include "server/node/clients/history/watches.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// The budget that a reply costs in addition to its size.
constexpr size_t kAnswerBytes = 512;
// The budget for a lookup in the index, which also hashes the name, and for waking a watch.
constexpr size_t kLookupBytes = 20;
constexpr size_t kHashedPerByte = 32;
constexpr size_t kWakeBytes = 64;

void Spend(size_t bytes, size_t* work_left) {
  *work_left -= std::min(*work_left, bytes);
}

void SetPlace(const WatchPlace& place, pb::WatchReply* reply) {
  reply->set_through_index(place.after.value());
  reply->set_through_events(static_cast<uint32_t>(place.changes));
}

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

// Adds the matching events after `*place` to `reply`, and advances `*place`. Stops when the reply
// is full, when `*work_left` bytes of changes have been read, or at the end of the history. An
// entry is split between replies only if it does not fit into an empty one.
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

}  // namespace

void WatchIndex::Add(const LockFilter& filter, WatchId watch) {
  Groups& groups = filter.is_prefix ? of_prefix_ : of_name_;
  const auto [group, is_new] = groups.try_emplace(filter.text);
  group->second.insert(watch);
  if (is_new && filter.is_prefix) ++prefix_lengths_[filter.text.size()];
}

void WatchIndex::Remove(const LockFilter& filter, WatchId watch) {
  Groups& groups = filter.is_prefix ? of_prefix_ : of_name_;
  const auto group = groups.find(filter.text);
  LOCKD_CHECK(group != groups.end() && group->second.erase(watch) == 1, "watch ", watch,
              " does not wait");
  if (!group->second.empty()) return;
  groups.erase(group);
  if (filter.is_prefix) ForgetLength(filter.text.size());
}

std::vector<WatchId> WatchIndex::Take(absl::string_view name) {
  std::vector<WatchId> taken;
  TakeGroup(name, &of_name_, &taken);
  auto next = prefix_lengths_.begin();
  while (next != prefix_lengths_.end() && next->first <= name.size()) {
    const size_t length = next->first;
    const size_t groups = of_prefix_.size();
    TakeGroup(name.substr(0, length), &of_prefix_, &taken);
    if (of_prefix_.size() < groups) ForgetLength(length);
    next = prefix_lengths_.upper_bound(length);
  }
  return taken;
}

void WatchIndex::TakeGroup(absl::string_view text, Groups* groups, std::vector<WatchId>* taken) {
  const auto group = groups->find(text);
  if (group == groups->end()) return;
  taken->insert(taken->end(), group->second.begin(), group->second.end());
  groups->erase(group);
}

void WatchIndex::ForgetLength(size_t length) {
  const auto place = prefix_lengths_.find(length);
  if (--place->second == 0) prefix_lengths_.erase(place);
}

void Watches::MatchChanges(size_t* work_left) {
  // The history has dropped entries before they were matched.
  if (matched_through_ < history_.begin_index()) OnStateReplaced();
  for (auto entry = history_.After(matched_through_);
       entry != history_.end() && !deadlines_.empty(); ++entry) {
    absl::string_view rest = absl::string_view(entry->changes).substr(matched_bytes_);
    for (state::LockChange change; *work_left > 0 && state::NextLockChange(&rest, &change);) {
      const std::vector<WatchId> woken = waiting_.Take(change.name);
      for (const WatchId id : woken) Wake(id, entry->index);
      Spend((1 + prefix_lengths_.size()) * (kLookupBytes + change.name.size() / kHashedPerByte) +
                woken.size() * kWakeBytes,
            work_left);
    }
    matched_bytes_ = entry->changes.size() - rest.size();
    if (!rest.empty()) return;
    matched_through_ = entry->index;
    matched_bytes_ = 0;
  }
  matched_through_ = history_.through_index();
  matched_bytes_ = 0;
}

void Watches::OnStateReplaced() {
  while (!deadlines_.empty()) {
    const WatchId id = deadlines_.begin()->second;
    waiting_.Remove(watches_.at(id).filter, id);
    Wake(id, matched_through_ + 1);
  }
}

absl::string_view Watches::Add(const RequestRef& request, const pb::WatchRequest& wire) {
  if (watches_.size() >= limits_.watches_max) return "too many watches at this node";
  const bool is_prefix = wire.name().empty();
  const size_t length = wire.prefix().size();
  const auto has_room = [&](const PrefixLengths& lengths, size_t max) {
    return !is_prefix || lengths.size() < max || lengths.contains(length);
  };
  if (!has_room(prefix_lengths_, limits_.prefix_lengths_max)) {
    return "the prefixes that are watched at this node have too many different lengths";
  }
  OfConnection& of_connection = of_connection_[request.connection];
  if (of_connection.watches.size() >= limits_.watches_of_connection_max) {
    return "too many watches on this connection";
  }
  if (!has_room(of_connection.prefix_lengths, limits_.prefix_lengths_of_connection_max)) {
    return "the prefixes that are watched on this connection have too many different lengths";
  }
  const WatchId id = ++last_id_;
  of_connection.watches.insert(id);
  if (is_prefix) {
    ++prefix_lengths_[length];
    ++of_connection.prefix_lengths[length];
  }
  watches_.emplace(
      id, Watch{.request = request,
                .filter = {.text = is_prefix ? wire.prefix() : wire.name(), .is_prefix = is_prefix},
                .place = {.after = raft::Index{wire.after_index()}, .changes = wire.after_events()},
                .wait_ms = wire.wait_ms(),
                .deadline = {}});
  to_look_at_.push_back(id);
  return {};
}

void Watches::OnClientClosed(ConnectionId client) {
  const auto known = of_connection_.find(client);
  if (known == of_connection_.end()) return;
  const absl::btree_set<WatchId> watches = known->second.watches;
  for (const WatchId id : watches) Remove(watches_.find(id));
}

std::vector<Watches::Answer> Watches::OnTime(LocalTime now) {
  now_ = now;
  std::vector<Answer> answers;
  // Matching gets at most half of the budget, so that many changes cannot starve the replies.
  size_t work_left = limits_.turn_bytes_max / 2;
  if (has_unmatched()) MatchChanges(&work_left);
  if (deadlines_.empty()) {
    matched_through_ = history_.through_index();
    matched_bytes_ = 0;
  }
  work_left += limits_.turn_bytes_max / 2;
  const auto answer = [&](Iterator watch, pb::WatchReply reply) {
    Spend(kAnswerBytes + reply.ByteSizeLong(), &work_left);
    answers.push_back({watch->second.request, watch->second.filter, std::move(reply)});
    Remove(watch);
  };
  while (work_left > 0 && !deadlines_.empty() && deadlines_.begin()->first <= now) {
    const Iterator watch = watches_.find(deadlines_.begin()->second);
    // No event has matched while the watch waited, so its position moves forward.
    const WatchPlace end{.after = matched_through_};
    const WatchPlace& known = watch->second.place;
    pb::WatchReply reply;
    SetPlace(known.after < end.after ? end : known, &reply);
    answer(watch, std::move(reply));
  }
  while (work_left > 0 && !to_look_at_.empty()) {
    const Iterator watch = watches_.find(to_look_at_.front());
    to_look_at_.pop_front();
    if (watch == watches_.end()) continue;
    pb::WatchReply reply;
    if (Look(watch->second, &work_left, &reply)) {
      answer(watch, std::move(reply));
    } else if (watch->second.place.after >= history_.through_index()) {
      Wait(watch);
    } else {
      to_look_at_.push_back(watch->first);
    }
  }
  spent_bytes_ = limits_.turn_bytes_max - work_left;
  return answers;
}

bool Watches::Look(Watch& watch, size_t* work_left, pb::WatchReply* reply) const {
  if (!watch.deadline) watch.deadline = now_ + watch.wait_ms * kNanosPerMilli;
  const bool is_from_now_on = watch.place.after.is_zero();
  const bool is_gone = !is_from_now_on && watch.place.after < history_.begin_index();
  if (is_from_now_on || is_gone) {
    reply->set_is_gone(is_gone);
    SetPlace({.after = history_.through_index()}, reply);
    return true;
  }
  ReadEvents(history_, watch.filter, work_left, &watch.place, reply);
  SetPlace(watch.place, reply);
  return reply->events_size() > 0 || *watch.deadline <= now_;
}

void Watches::Wait(Iterator it) {
  auto& [id, watch] = *it;
  watch.is_waiting = true;
  waiting_.Add(watch.filter, id);
  deadlines_.emplace(*watch.deadline, id);
}

void Watches::Wake(WatchId id, raft::Index index) {
  Watch& watch = watches_.at(id);
  watch.is_waiting = false;
  deadlines_.erase({*watch.deadline, id});
  if (watch.place.after + 1 < index) watch.place = {.after = index - 1};
  to_look_at_.push_back(id);
}

void Watches::Remove(Iterator it) {
  const auto& [id, watch] = *it;
  if (watch.is_waiting) {
    waiting_.Remove(watch.filter, id);
    deadlines_.erase({*watch.deadline, id});
  }
  const auto of_connection = of_connection_.find(watch.request.connection);
  if (watch.filter.is_prefix) {
    const size_t length = watch.filter.text.size();
    RemoveLength(length, &prefix_lengths_);
    RemoveLength(length, &of_connection->second.prefix_lengths);
  }
  of_connection->second.watches.erase(id);
  if (of_connection->second.watches.empty()) of_connection_.erase(of_connection);
  watches_.erase(it);
}

void Watches::RemoveLength(size_t length, PrefixLengths* lengths) {
  const auto known = lengths->find(length);
  if (--known->second == 0) lengths->erase(known);
}

size_t Watches::CountOf(ConnectionId client) const {
  const auto known = of_connection_.find(client);
  return known == of_connection_.end() ? 0 : known->second.watches.size();
}

LocalTime Watches::NextWakeup() const {
  if (!to_look_at_.empty() || has_unmatched()) return now_;
  return deadlines_.empty() ? kNeverLocal : deadlines_.begin()->first;
}

}  // namespace lockd::node
