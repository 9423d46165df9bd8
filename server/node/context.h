// NodeContext: what all parts of a node have in common. That is the options, the inputs and
// outputs of the current loop iteration, and the replica with its role. State that belongs to one
// part does not go here, and this header includes none of theirs.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CONTEXT_H_
#define LOCKD_SERVER_NODE_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "consensus/raft/raft.h"
#include "protocol/base/time.h"
#include "protocol/latencies.h"
#include "protocol/lock.pb.h"
#include "protocol/metrics.h"
#include "server/node/outbox.h"
#include "server/node/turn_budget.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"

namespace lockd::node {

// Each part has a function `LocalTime NextWakeup(Timers)`. It returns when the part next has work
// of that kind: a time that is not after `now` if it has some already, or kNeverLocal.
enum class Timers : uint8_t {
  kEveryTurn,     // asked after every loop iteration
  kHousekeeping,  // asked only after housekeeping has run (housekeeping.h)
};

struct NodeContext {
  NodeContext(NodeOptions node_options, LocalTime started_at)
      : options(std::move(node_options)),
        now(started_at),
        database(std::make_unique<state::LockDatabase>(hash_key(), options.numbers_drawn)) {
    database->set_records_changes(true);
  }

  const NodeOptions options;

  // -- The loop iteration --
  LocalTime now;  // of the last iteration, or of the start
  WallTime wall_now;
  // Mutable, because the units that only read the context charge their work too.
  mutable TurnBudget budget;
  Outbox outbox;
  MetricValues metrics;  // counted by the parts, or measured by server/net
  LatencyValues latencies;

  // -- The replica --
  std::unique_ptr<raft::Raft> raft;               // never null once the node is made
  std::unique_ptr<state::LockDatabase> database;  // never null
  raft::LogBase applied;                          // the entry that `database` is the state after

  // -- Its role, which only Replication changes --
  // The state of before the start is being read from its snapshot: `database` is nothing yet, and
  // the node takes part in nothing.
  bool is_loading = false;
  bool has_started = false;  // the state and the members are recovered (replication/startup.h)
  raft::Term led_term;       // the term in which this node leads, or zero
  // Leads, has committed in its term, and has applied all that was committed before: only then is
  // anything answered that depends on the leader.
  bool is_serving = false;
  // Leadership is on its way to another node (replication/hand_over.h), on which clients wait.
  bool is_handing_over = false;
  bool is_stopping = false;
  bool is_stray = false;  // See peers/peers.h. Once set, it stays set.

  // Installs `loaded`, which is the state after the entry `base`. Returns the previous database.
  std::unique_ptr<state::LockDatabase> ReplaceDatabase(std::unique_ptr<state::LockDatabase> loaded,
                                                       const raft::LogBase& base) {
    loaded->set_records_changes(true);
    applied = base;
    return std::exchange(database, std::move(loaded));
  }

  [[nodiscard]] bool leads() const { return !led_term.is_zero(); }
  [[nodiscard]] bool is_below_min_level() const {
    return database->feature_level() < options.feature_level_min;
  }
  // Returns true if another node leads the cluster below that level. Until this node has applied an
  // entry of the current term, a low level only shows that it is behind.
  [[nodiscard]] bool follows_below_min_level() const {
    return is_below_min_level() && !leads() && !raft->leader_id().is_zero() &&
           applied.term == raft->term() && !database->cluster_id().is_zero();
  }
  // Of every database that this node has.
  [[nodiscard]] state::HashKey hash_key() const { return state::HashKey::FromSeed(options.seed); }
};

// Term, applied index and cluster time of this moment.
inline void FillStamp(const NodeContext& context, pb::Stamp* stamp) {
  stamp->set_term(context.raft->term().value());
  stamp->set_applied_index(context.raft->applied_index().value());
  stamp->set_cluster_time_ms(context.database->time().value());
}

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CONTEXT_H_
