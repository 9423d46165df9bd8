// WatchProgress tracks the position of a watch, builds its next request, and turns the replies into
// events. The caller performs the I/O.
//
//   read the current state ──► poll for the events since then
//          ▲                              │
//          └─ no node retains the events ─┘
//
// The state has one event for each hold, or else one without a token. It is read in pages of holds, except for a single lock
// whose holds all fit into its record. Changes during the paging follow as events, which may repeat
// what a later page has already shown.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_CALLS_WATCH_PROGRESS_H_
#define LOCKD_CLIENT_CALLS_WATCH_PROGRESS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include <lockd/watch.h>
#include "protocol/client_messages.h"
#include "protocol/view/records.h"

namespace lockd::client {

class WatchProgress {
 public:
  // `nodes` is the number of nodes to try before events count as no longer available.
  WatchProgress(WatchOptions options, size_t nodes);

  [[nodiscard]] bool has_event() const { return !events_.empty(); }
  [[nodiscard]] LockEvent Take();

  // ---- The current state, which is read at the start and after a gap
  [[nodiscard]] bool needs_state() const { return needs_state_; }
  // Returns true if the state is read with LockRequest, and false if it is read with PageRequest.
  [[nodiscard]] bool needs_lock_record() const { return !options_.name.empty() && !is_paging_; }
  [[nodiscard]] pb::GetLockRequest LockRequest() const;
  void OnLock(const pb::GetLockReply& reply);
  // A cursor is valid only at the node that returned it. If the node changes, call StartOver.
  [[nodiscard]] pb::ListLocksRequest PageRequest() const;
  void OnPage(const pb::ListLocksReply& reply);
  void StartOver();

  // ---- The events after the state
  [[nodiscard]] pb::WatchRequest EventsRequest(std::chrono::milliseconds wait) const;
  // Queues the events of the reply. Returns false if the caller should try another node, because
  // this node has discarded the next events or is behind the leader.
  [[nodiscard]] bool OnEvents(const pb::WatchReply& reply);
  // Records the leader's commit index. If a later reply has no events and its node has not reached
  // this index, OnEvents returns false, because that node may be cut off from the cluster.
  void OnCommitted(uint64_t index);
  [[nodiscard]] bool has_reached_committed() const { return after_index_ >= committed_index_; }
  // Returns true if a poll has succeeded since the state, and the events so far lead to a state that
  // the cluster has had. That needs all changes up to the last page.
  [[nodiscard]] bool is_consistent() const {
    return has_polled_ && after_index_ >= state_index_ && after_events_ == 0;
  }

 private:
  void CollectHolds(const LockRecord& lock);
  void EmitCollected(size_t kept);
  void EndState();

  const WatchOptions options_;
  const size_t nodes_;
  std::deque<LockEvent> events_;
  std::deque<LockEvent> collected_;  // state events that are not in events_ yet

  bool needs_state_;
  bool is_delayed_ = false;      // the watched lock
  bool is_state_begun_ = false;  // an event with `starts_over` has been emitted
  uint64_t cursor_ = 0;          // of the next page
  bool is_paging_ = false;       // the watched lock has more holds than its record lists

  uint64_t after_index_;
  uint64_t state_index_ = 0;  // of the last page
  bool has_polled_ = false;
  uint32_t after_events_ = 0;  // the events of the next entry that were already received
  uint64_t committed_index_ = 0;
  size_t nodes_without_ = 0;  // consecutive nodes that no longer had the next events
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_WATCH_PROGRESS_H_
