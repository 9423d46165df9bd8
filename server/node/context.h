// NodeContext: what the parts of one node share.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CONTEXT_H_
#define LOCKD_SERVER_NODE_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "consensus/raft/raft.h"
#include "protocol/latencies.h"
#include "protocol/lock.pb.h"
#include "protocol/metrics.h"
#include "server/node/health/disk_space.h"
#include "server/node/health/slow_disk.h"
#include "server/node/outbox.h"
#include "server/node/peers/formation.h"
#include "server/node/snapshots/snapshot_files.h"
#include "server/node/turn_budget.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"

namespace lockd::node {

struct NodeContext {
  NodeContext(NodeOptions node_options, const raft::RecoveredLog& recovered,
              std::vector<raft::SnapshotId> kept_snapshots)
      : options(std::move(node_options)),
        formation(options, recovered),
        disk_space(options.disk_reserve_bytes),
        slow_disk(options.slow_disk_ms),
        snapshots(outbox, std::move(kept_snapshots)),
        database(std::make_unique<state::LockDatabase>(hash_key(), options.numbers_drawn)) {
    database->set_records_changes(true);
  }

  const NodeOptions options;
  Outbox outbox;
  // Mutable, because the parts that only read the context charge their work too.
  mutable TurnBudget budget;
  Formation formation;
  DiskSpace disk_space;
  SlowDisk slow_disk;
  SnapshotFiles snapshots;
  std::unique_ptr<state::LockDatabase> database;  // never null
  raft::LogBase applied;                          // the entry that `database` is the state after
  std::unique_ptr<raft::Raft> raft;               // never null once the node is made
  MetricValues metrics;                           // counted by the parts, or measured by server/net
  LatencyValues latencies;
  LocalTime now;  // of the last turn that was given one
  WallTime wall_now;

  // The measured delays of the fastest majority, or zero if they are unknown.
  int64_t round_trip_ms = 0;
  int64_t sync_ms = 0;

  raft::Term led_term;  // the term in which this node leads, or zero
  // Leads, has committed in its term, and has applied all that was committed before: only then is
  // anything answered that depends on the leader.
  bool is_serving = false;
  bool is_stopping = false;
  // Leadership is on its way to another node (hand_over.h), on which clients wait.
  bool is_handing_over = false;
  // The state of before the start is being read from its snapshot: `database` is nothing yet, and
  // the node takes part in nothing.
  bool is_loading = false;
  // If not empty, this node is a sole voter that serves no sessions for this reason (membership.h).
  std::string sole_voter_refusal;

  // Installs `loaded`, which is the state after the entry `base`. Returns the previous database.
  std::unique_ptr<state::LockDatabase> ReplaceDatabase(std::unique_ptr<state::LockDatabase> loaded,
                                                       const raft::LogBase& base);

  // The configured timeouts, extended for a reply that crosses the network.
  [[nodiscard]] int64_t election_ms_min() const {
    return options.election_ms_min + 2 * round_trip_ms;
  }
  [[nodiscard]] int64_t election_ms_max() const {
    return options.election_ms_max + 2 * round_trip_ms;
  }
  // The same for an exchange that also waits for disks, such as an election.
  [[nodiscard]] int64_t campaign_ms() const { return election_ms_max() + 3 * sync_ms; }

  [[nodiscard]] bool leads() const { return !led_term.is_zero(); }
  [[nodiscard]] bool is_forming() const { return formation.cluster_id().is_zero(); }
  // Of every database that this node has.
  [[nodiscard]] state::HashKey hash_key() const { return state::HashKey::FromSeed(options.seed); }
};

// Term, applied index and cluster time of this moment.
void FillStamp(const NodeContext& context, pb::Stamp* stamp);
// The leader's address; nothing when it is unknown, or is this node and does not serve.
void FillLeaderHint(const NodeContext& context, pb::LeaderHint* hint);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CONTEXT_H_
