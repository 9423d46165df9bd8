// WatchProgress: what a watch has seen, and what it has to ask next. Whoever does the asking gives
// it the answers.
//
//   the locks as they are ──► what has happened since, answer by answer
//          ▲                              │
//          └──── no node has it any more ─┘
//
// The state has one event for each hold. It is read in pages of holds, except for a single lock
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
#include <vector>

#include <lockd/watch.h>
#include "protocol/lock.pb.h"
#include "protocol/view/records.h"

namespace lockd::client {

class WatchProgress {
 public:
  // `nodes`: how many there are to ask.
  WatchProgress(WatchOptions options, size_t nodes);

  [[nodiscard]] bool has_event() const { return !events_.empty(); }
  [[nodiscard]] LockEvent Take();

  // ---- The locks as they are: to be read first, or again.
  [[nodiscard]] bool needs_state() const { return needs_state_; }
  // Returns true if the state is read with LockRequest, and false if it is read with PageRequest.
  [[nodiscard]] bool needs_lock_record() const { return !options_.name.empty() && !is_paging_; }
  [[nodiscard]] pb::GetLockRequest LockRequest() const;
  void OnLock(const pb::GetLockReply& reply);
  // Pages mean something to the node that gave the first one. With another node, from the start.
  [[nodiscard]] pb::ListLocksRequest PageRequest() const;
  void OnPage(const pb::ListLocksReply& reply);
  // Handles an InvalidArgument for PageRequest. Nodes up to version 0.2.0 cannot list each hold, so
  // the state is read again with the requests that they support. Returns false if the refused
  // request was already one of those.
  [[nodiscard]] bool OnPageRefused();
  void StartOver();

  // ---- What has happened since.
  [[nodiscard]] pb::WatchRequest EventsRequest(std::chrono::milliseconds wait) const;
  // False: another node may know more than this one.
  [[nodiscard]] bool OnEvents(const pb::WatchReply& reply);
  // The log has come so far, says the leader. A node that is cut off from the others hears of
  // nothing, and would be watched in vain: it has to get there within its next answer.
  void OnCommitted(uint64_t index);

 private:
  void CollectHolds(const LockRecord& lock);
  void EmitCollected();
  void EndState();

  const WatchOptions options_;
  const size_t nodes_;
  std::deque<LockEvent> events_;
  std::vector<LockEvent> collected_;  // state events that are not in events_ yet

  bool needs_state_;
  bool has_gap_ = false;         // before this state
  bool is_state_begun_ = false;  // an event has told that it starts over
  uint64_t cursor_ = 0;          // of the next page
  bool is_paging_ = false;       // the watched lock has more holds than its record lists
  bool can_list_holds_ = true;   // false until the end of this state if a node has refused that

  uint64_t after_index_;
  uint32_t after_events_ = 0;  // and so many of the entry behind it
  uint64_t committed_index_ = 0;
  size_t nodes_without_ = 0;  // that have answered in a row, and do not have what follows any more
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_WATCH_PROGRESS_H_
