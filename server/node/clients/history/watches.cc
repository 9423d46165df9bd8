#include "server/node/clients/history/watches.h"

#include <algorithm>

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

}  // namespace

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
