// Startup: rebuilds the node's state and membership from its data directory.
//
//   snapshot to load? ──yes──► load it ──► does it name the members? ──yes──► done
//          │ no                                   │ no (it is a backup)         ▲
//          └──────────────► search the log for the Bootstrap command ───────────┘
//
// Both steps read from disk and may take many loop iterations. Until they are done, the node takes
// no part in the cluster, and `context.raft` is a placeholder that only describes the log. At the
// end, Startup replaces the placeholder with the real Raft instance.
//
// Call Begin() once, then pass each completed disk job to OnSnapshotJobDone() or OnReadDone() until
// is_done() is true. If the snapshot cannot be loaded, or shows that this node is no longer a
// member, the node exits and Startup never finishes.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_STARTUP_H_
#define LOCKD_SERVER_NODE_REPLICATION_STARTUP_H_

#include <optional>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "server/node/context.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/founding_search.h"
#include "server/node/replication/own_job_ids.h"
#include "server/node/replication/timing.h"
#include "server/node/snapshots/snapshot_load.h"

namespace lockd::node {

class Startup {
 public:
  // All references must outlive this object.
  Startup(NodeContext& context, const Timing& timing, Membership& membership, OwnJobIds& job_ids)
      : context_(context), timing_(timing), membership_(membership), job_ids_(job_ids) {}

  // Sets `context.raft` and starts the first read, or finishes at once if no read is needed.
  void Begin(raft::RecoveredLog log, const std::optional<raft::SnapshotId>& snapshot);
  // Takes the result of a snapshot read. Requires `context.is_loading`.
  void OnSnapshotJobDone(const storage::SnapshotJobDone& done);
  // Takes the result of a log read whose id came from OwnJobIds.
  void OnReadDone(const storage::LogReadDone& done);

  [[nodiscard]] bool is_done() const { return !log_.has_value(); }

 private:
  void MakePlaceholderRaft();
  void MakeRaft(raft::RecoveredLog log);
  void UseLoadedSnapshot();
  void ContinueSearch();
  void SuggestUncommittedAddresses();
  void Finish();

  NodeContext& context_;
  const Timing& timing_;
  Membership& membership_;
  OwnJobIds& job_ids_;
  std::optional<raft::RecoveredLog> log_;  // until Finish() hands it to Raft
  std::optional<SnapshotLoad> load_;
  FoundingSearch founding_search_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_STARTUP_H_
