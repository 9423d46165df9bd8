#include "client/calls/watch_progress.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/view/record_wire.h"

namespace lockd::client {
namespace {

constexpr uint32_t kPageLocksMax = 1'000;  // the nodes' own limit

}  // namespace

WatchProgress::WatchProgress(WatchOptions options, size_t nodes)
    : options_(std::move(options)),
      nodes_(nodes),
      needs_state_(options_.after_index == 0),
      after_index_(options_.after_index) {}

LockEvent WatchProgress::Take() {
  LOCKD_CHECK(!events_.empty(), "no event to take");
  LockEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

// ---- The current state

pb::GetLockRequest WatchProgress::LockRequest() const {
  pb::GetLockRequest request;
  request.set_name(options_.name);
  return request;
}

void WatchProgress::OnLock(const pb::GetLockReply& reply) {
  after_index_ = state_index_ = reply.stamp().applied_index();
  const LockRecord lock = ToRecord(reply, false);
  is_delayed_ = lock.is_delayed;
  if (lock.holds > lock.holders.size()) {
    is_paging_ = true;
    return;
  }
  CollectHolds(lock);
  EndState();
}

pb::ListLocksRequest WatchProgress::PageRequest() const {
  pb::ListLocksRequest request;
  request.set_prefix(is_paging_ ? options_.name : options_.prefix);
  request.set_whole_name(is_paging_);
  request.set_each_hold(true);
  request.set_cursor(cursor_);
  request.set_count_max(kPageLocksMax);
  return request;
}

void WatchProgress::OnPage(const pb::ListLocksReply& reply) {
  state_index_ = reply.stamp().applied_index();
  if (cursor_ == 0) after_index_ = state_index_;
  for (const pb::LockRecord& lock : reply.locks()) {
    CollectHolds(ToRecord(lock, reply.stamp(), Age()));
  }
  cursor_ = reply.next_cursor();
  // The holds of a single watched lock are collected until the last page and then sorted. Pages are
  // unordered, but observers of an election take the first hold as the leader.
  if (is_paging_ && cursor_ != 0) return;
  std::stable_sort(collected_.begin(), collected_.end(),
                   [](const LockEvent& a, const LockEvent& b) { return a.token < b.token; });
  if (cursor_ == 0) return EndState();
  EmitCollected(/*kept=*/1);  // The remaining pages may be empty, and an event must mark the end.
}

void WatchProgress::CollectHolds(const LockRecord& lock) {
  for (const HoldRecord& hold : lock.holders) {
    if (hold.is_closed || hold.is_reserved || hold.is_restored) continue;
    collected_.push_back({.index = after_index_,
                          .lock_id = lock.lock_id,
                          .token = hold.token,
                          .mode = hold.mode,
                          .permits = hold.permits,
                          .session_id = hold.session_id,
                          .owner_id = hold.owner_id,
                          .value = hold.value,
                          .timestamp = hold.timestamp});
  }
}

void WatchProgress::EmitCollected(size_t kept) {
  for (; collected_.size() > kept; collected_.pop_front()) {
    collected_.front().starts_over = !std::exchange(is_state_begun_, true);
    events_.push_back(std::move(collected_.front()));
  }
}

void WatchProgress::EndState() {
  if (collected_.empty()) {
    collected_.push_back(
        {.index = after_index_, .lock_id = options_.name, .is_delayed = is_delayed_});
  }
  EmitCollected(/*kept=*/0);
  events_.back().ends_entry = true;
  needs_state_ = false;
}

void WatchProgress::StartOver() {
  needs_state_ = true;
  is_state_begun_ = is_paging_ = has_polled_ = false;
  collected_.clear();
  cursor_ = committed_index_ = 0;
  after_events_ = 0;
  nodes_without_ = 0;
}

// ---- The events after the state

pb::WatchRequest WatchProgress::EventsRequest(std::chrono::milliseconds wait) const {
  pb::WatchRequest request;
  request.set_name(options_.name);
  request.set_prefix(options_.prefix);
  request.set_after_index(after_index_);
  request.set_after_events(after_events_);
  request.set_wait_ms(static_cast<uint32_t>(wait.count()));
  return request;
}

bool WatchProgress::OnEvents(const pb::WatchReply& reply) {
  if (reply.is_gone()) {
    ++nodes_without_;
    if (nodes_without_ < nodes_) return false;
    StartOver();
    return true;
  }
  nodes_without_ = 0;
  has_polled_ = true;
  for (int i = 0; i < reply.events_size(); ++i) {
    std::optional<LockEvent> event = ToRecord(reply.events(i));
    if (!event.has_value()) continue;
    const bool is_last_here =
        i + 1 == reply.events_size() || reply.events(i + 1).index() != event->index;
    event->ends_entry = is_last_here && event->index <= reply.through_index();
    events_.push_back(*std::move(event));
  }
  const bool is_behind = reply.events().empty() && reply.stamp().applied_index() < committed_index_;
  if (reply.through_index() >= after_index_) {
    after_index_ = reply.through_index();
    after_events_ = reply.through_events();
  }
  return !is_behind;
}

void WatchProgress::OnCommitted(uint64_t index) {
  committed_index_ = index;
  // If the watch's position is beyond the leader's commit index, it must come from the log of
  // another cluster.
  if (index < after_index_) StartOver();
}

}  // namespace lockd::client
