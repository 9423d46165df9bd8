// GroupCommit: what goes into the next write.
//
// While a write is under way, commands collect; when it is done they become one log entry and one
// write. An idle node does not wait for company: the first command leaves in the turn in which it
// came. The keep-alives collected so far go first in an entry. If they leave no room for the oldest
// command, the next entry has only commands, so that neither kind can starve the other.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_GROUP_COMMIT_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_GROUP_COMMIT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/time.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/types.h"
#include "server/state/types.h"

namespace lockd::node {

// What a command adds to its request in the log: envelope, epoch, fixed-width numbers.
inline constexpr size_t kCommandOverheadBytes = 96;

// How much a command may ask of a node under load.
enum class Admission : uint8_t {
  kNewWork,   // acquires, sessions, values: shed first
  kWindDown,  // releases, cancels, closes: they make room, and are shed at twice the load
  kAlways,    // the node's own commands
};

class GroupCommit {
 public:
  explicit GroupCommit(const NodeOptions& options)
      : batch_bytes_max_(options.batch_bytes_max),
        pending_bytes_max_(options.pending_command_bytes_max),
        uncommitted_bytes_max_(options.uncommitted_bytes_max) {}

  // Is there room for a command of `bytes`, when the log has `uncommitted_bytes` under way?
  [[nodiscard]] bool Admits(Admission admission, size_t bytes, size_t uncommitted_bytes) const;
  // `bytes`: about what it takes up in the log. `clean_up_bytes`: what the work beside it counts as
  // (kCleanUpBytes), so that an entry is not too much for a turn.
  void Add(const state::Command& command, size_t bytes, Waiter waiter, size_t clean_up_bytes = 0);

  // Those that came in this turn have waited since `now`.
  void OnTime(LocalTime now);

  [[nodiscard]] bool empty() const { return first_ == pending_.size(); }
  [[nodiscard]] size_t pending_bytes() const { return pending_bytes_; }
  // If the only pending command is an exclusive acquire that may wait, returns the name of its
  // lock. Otherwise returns null.
  [[nodiscard]] const std::string* lone_waiting_acquire() const {
    return has_lone_waiting_acquire_ && !empty() ? &lone_name_ : nullptr;
  }

  struct Draft {
    std::string payload;
    std::vector<Waiter> waiters;  // one for each command, by ordinal
  };
  // The next entry: keep-alives, then commands in the order in which they came, up to the batch
  // limit. Without either it is a time entry.
  [[nodiscard]] Draft Take(KeepAliveCollector& keep_alives, WallTime wall_time);
  [[nodiscard]] std::vector<Waiter> TakeAllWaiters();

 private:
  struct Pending {
    size_t bytes;
    size_t clean_up_bytes;
    size_t envelope_bytes;
    Waiter waiter;
  };

  void ForgetTaken();

  const size_t batch_bytes_max_;
  const size_t pending_bytes_max_;
  const size_t uncommitted_bytes_max_;
  // Both keep their memory. What stands before `first_` and `first_byte_` has been taken.
  std::vector<Pending> pending_;
  std::string envelopes_;  // of the commands, as the log has them
  size_t first_ = 0;
  size_t first_byte_ = 0;
  size_t pending_bytes_ = 0;          // sum over those that are not taken
  bool is_owed_to_commands_ = false;  // the next entry
  bool has_lone_waiting_acquire_ = false;
  std::string lone_name_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_GROUP_COMMIT_H_
