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

#include <cstdint>
#include <optional>
#include <vector>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "server/node/context.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/log_writer.h"
#include "server/node/replication/timing.h"
#include "server/node/snapshots/snapshot_files.h"
#include "server/node/snapshots/snapshot_load.h"
#include "server/state/types.h"

namespace lockd::node {

// FoundingSearch: finds the membership that stands in a recovered log.
//
// A membership counts from the moment at which it is in the log, committed or not (as in thesis
// 4.1), and --peers is only for an empty directory: so a node with a log looks for the first
// command, which is the cluster's Bootstrap, before it takes part in anything. The log's first
// entries are in the recovered tail or have to be read from disk.
class FoundingSearch {
 public:
  FoundingSearch() = default;

  // Looks at the log's next entries, in order from the first one.
  void Look(const std::vector<raft::Entry>& entries);
  [[nodiscard]] bool is_done() const { return is_done_; }
  // Nothing: the log has no membership yet.
  [[nodiscard]] const std::optional<state::Bootstrap>& found() const { return found_; }

  // Starts on a recovered log: either done at once, or the first read is to be made.
  void Start(const raft::RecoveredLog& recovered);
  [[nodiscard]] storage::LogRead NextRead(uint64_t id) const;

 private:
  raft::Index next_{1};
  raft::Index last_;
  bool is_done_ = false;
  std::optional<state::Bootstrap> found_;
};

class Startup {
 public:
  // All references must outlive this object.
  Startup(NodeContext& context, const Timing& timing, Peers& peers, SnapshotFiles& files,
          LogWriter& log_writer)
      : context_(context), timing_(timing), peers_(peers), files_(files), log_writer_(log_writer) {}

  // Sets `context.raft` and starts the first read, or finishes at once if no read is needed.
  void Begin(raft::RecoveredLog log, const std::optional<raft::SnapshotId>& snapshot);
  // Takes the result of a snapshot read. Requires `context.is_loading`.
  void OnSnapshotJobDone(const storage::SnapshotJobDone& done);
  // Takes the result of a log read that this class has started.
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
  Peers& peers_;
  SnapshotFiles& files_;
  LogWriter& log_writer_;
  std::optional<raft::RecoveredLog> log_;  // until Finish() hands it to Raft
  std::optional<SnapshotLoad> load_;
  FoundingSearch founding_search_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_STARTUP_H_
