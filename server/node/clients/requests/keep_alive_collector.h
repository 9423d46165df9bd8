// KeepAliveCollector: the keep-alives that wait for the log become one command.
//
// They go with the next entry. When nothing else is to be written, they get one of their own. But a
// few hundred idle sessions would then keep the disks of all nodes busy for ever. So after an entry
// with keep-alives, further ones wait until a pause is over, or until there are many of them. A lone
// session renews less often than that, and never waits.
//
// One slot per session: a second keep-alive of the same session joins the first one, and both are
// answered from the one renewal. So what is collected is bounded by the sessions, and keep-alives
// need not be shed when everything else is. A slot with many repeats takes up much of an entry, so
// it goes after all ordinary slots: a flood delays only the sessions that send it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_KEEP_ALIVE_COLLECTOR_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_KEEP_ALIVE_COLLECTOR_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/container/flat_hash_map.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/state/types.h"

namespace lockd::node {

class KeepAliveCollector {
 public:
  // Well below the 250 ms after which a client may give up a silent node.
  static constexpr int64_t kPauseMs = 100;
  // The pause is at most this fraction of the time that any of the waiting sessions has left.
  static constexpr int64_t kTimeLeftPerPause = 32;
  // So many do not wait, because their own work is as much as an entry's.
  static constexpr size_t kBurst = 200;
  // A slot with more repeats counts as flooded.
  static constexpr size_t kOrdinaryRepeatsMax = 8;

  [[nodiscard]] bool Has(SessionId session) const { return places_.contains(session); }
  // The session expires in `time_left_ms` unless it is renewed. Returns false if its slot has no
  // room for more acknowledgements or replies.
  [[nodiscard]] bool Add(state::KeepAlives::One keep_alive, KeepAliveRef waiter,
                         int64_t time_left_ms);

  // After the inputs of a turn.
  void OnTime(LocalTime now) { now_ = now; }
  [[nodiscard]] bool empty() const { return places_.empty(); }
  // When they need an entry of their own; kNeverLocal when nothing is collected.
  [[nodiscard]] LocalTime NextWakeup() const;

  struct Taken {
    state::KeepAlives command;
    KeepAliveRefs waiters;
    size_t reply_bytes = 0;  // what unusually many or large replies count as in an entry
  };
  // The oldest slots, as many as make up about `bytes_max` in the log; the rest is due at once.
  [[nodiscard]] Taken Take(size_t bytes_max);
  // Gives up all that is collected; whoever waits is to be told.
  [[nodiscard]] KeepAliveRefs TakeAllWaiters();

 private:
  struct Slot {
    state::KeepAlives::One keep_alive;
    KeepAliveRef first;
    KeepAliveRefs others;
    size_t reply_bytes = 0;  // as in Taken
  };

  static void AppendWaiters(const Slot& slot, size_t place, KeepAliveRefs* waiters);

  std::deque<Slot> slots_;    // in order of arrival
  std::deque<Slot> flooded_;  // the flooded slots that Take has passed over
  // Points into the two queues, which only grow and shrink at their ends.
  absl::flat_hash_map<SessionId, Slot*> places_;
  LocalTime now_;
  LocalTime taken_at_;    // of the last entry with keep-alives
  int64_t pause_ms_ = 0;  // after that entry
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_KEEP_ALIVE_COLLECTOR_H_
