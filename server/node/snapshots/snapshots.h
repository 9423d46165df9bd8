// Snapshots: the part of a node that owns the snapshot files. It coordinates four activities:
// taking a snapshot, sending one to a follower, receiving one from the leader, and reading one out
// as a backup. Loading the snapshot at start-up is the job of Startup.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOTS_H_
#define LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOTS_H_

#include <cstddef>
#include <tuple>
#include <vector>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/time.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/client_links.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/peers/peers.h"
#include "server/node/snapshots/snapshot_backup.h"
#include "server/node/snapshots/snapshot_files.h"
#include "server/node/snapshots/snapshot_receiver.h"
#include "server/node/snapshots/snapshot_sender.h"
#include "server/node/snapshots/snapshot_taker.h"

namespace lockd::node {

class Snapshots {
 public:
  // All references but `recovered` must outlive this object. `kept` is as in RecoveredSnapshots.
  Snapshots(NodeContext& context, Peers& peers, Health& health, ClientLinks& connections,
            Gate& gate, const raft::RecoveredLog& recovered, std::vector<raft::SnapshotId> kept);

  [[nodiscard]] SnapshotFiles& files() { return files_; }
  [[nodiscard]] auto handlers() { return std::tie(backup_); }
  [[nodiscard]] LocalTime NextWakeup(Timers timers) const;

  // Passes the result to the activity that started the job. Ignores jobs that were abandoned.
  void OnJobDone(const storage::SnapshotJobDone& done);
  // Passes the snapshot chunks in `ready` to the receiver, moving their data out, and passes the
  // followers' replies to the sender.
  void OnReady(raft::Ready& ready);

  // -- Taking snapshots, and backups --
  void RequestSnapshot() { taker_.Ask(); }
  void OnApplied(size_t entry_bytes) { taker_.OnApplied(entry_bytes); }
  // Call after the entries of a loop iteration are applied, so that a snapshot includes them.
  void ContinueTaking(LocalTime now);

  // -- Sending, on a leader --
  void ContinueSending(LocalTime now) { sender_.OnTime(now); }

  // -- Receiving, on a follower --
  // Returns true if a received snapshot has just replaced the state. The caller must then discard
  // whatever it has derived from the previous state.
  [[nodiscard]] bool ContinueReceiving(LocalTime now);
  // Returns the index of the last entry that the incoming snapshot covers, or zero if no snapshot
  // is being received. That entry is known to be committed.
  [[nodiscard]] raft::Index receiving_index() const { return receiver_.known_committed(); }

 private:
  NodeContext& context_;
  const Peers& peers_;
  SnapshotFiles files_;
  SnapshotTaker taker_;
  SnapshotBackup backup_;
  SnapshotSender sender_;
  SnapshotReceiver receiver_{context_, files_};
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOTS_H_
