#include "server/node/snapshots/snapshots.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/storage/wal_format.h"
#include "server/node/peers/configurations.h"

namespace lockd::node {

Snapshots::Snapshots(NodeContext& context, Peers& peers, Health& health, ClientLinks& connections,
                     Gate& gate, const raft::RecoveredLog& recovered,
                     std::vector<raft::SnapshotId> kept)
    : context_(context),
      peers_(peers),
      files_(context.outbox, std::move(kept)),
      taker_(context, files_, health),
      backup_(context, files_, peers.formation(), connections, gate, taker_),
      sender_(context, files_, health.disk_space(), peers.links()) {
  // Without this estimate, a node that restarts often would never reach snapshot_disk_bytes. It
  // assumes that each entry since the snapshot had a small write of its own.
  files_.log_disk_bytes =
      (recovered.last_index - recovered.applied_index) * 2 * storage::kDiskBlockBytes;
}

LocalTime Snapshots::NextWakeup(Timers timers) const {
  if (!peers_.participates()) return kNeverLocal;
  if (timers == Timers::kHousekeeping) return sender_.NextWakeup();
  return std::min(taker_.NextWakeup(), backup_.NextWakeup());
}

void Snapshots::OnJobDone(const storage::SnapshotJobDone& done) {
  if (taker_.OnJobDone(done) || receiver_.OnJobDone(done) || sender_.OnJobDone(done)) return;
  (void)backup_.OnJobDone(done);
}

void Snapshots::OnReady(raft::Ready& ready) {
  for (raft::ReceivedChunk& received : ready.snapshot_chunks) {
    receiver_.OnChunk(received.from, std::move(received.chunk));
    // The leader's snapshot is newer than any that this node could take.
    if (receiver_.is_busy()) taker_.Cancel();
  }
  for (const raft::ReceivedChunkReply& received : ready.snapshot_replies) {
    sender_.OnReply(received.from, received.reply);
  }
}

void Snapshots::ContinueTaking(LocalTime now) {
  if (sender_.needs_snapshot() && !taker_.is_taking()) taker_.Ask();
  backup_.OnTime(now);
  taker_.OnTime(now, /*may_begin=*/!receiver_.is_busy() && !context_.outbox.is_dying());
}

// No client request has to be failed here: a follower has no commands in flight, and it answers
// stale reads from the old state until the new one is installed.
bool Snapshots::ContinueReceiving(LocalTime now) {
  receiver_.OnTime(now);
  if (!receiver_.has_loaded()) return false;
  const raft::LogBase base = receiver_.snapshot().base;
  const raft::Configuration configuration = ConfigurationOf(receiver_.loaded().members());
  // Raft refuses the snapshot while this node is a candidate. The receiver keeps the loaded state,
  // and a later call tries again.
  if (!context_.raft->RestoreSnapshot(base, configuration)) return false;
  taker_.OnStateReplaced();
  context_.outbox.Discard(context_.ReplaceDatabase(receiver_.TakeLoaded(), base));
  context_.outbox.Note(
      absl::StrCat("state after entry ", base.index,
                   " installed from the leader's snapshot: ", context_.database->lock_count(),
                   " locks, ", context_.database->session_count(), " sessions"));
  return true;
}

}  // namespace lockd::node
