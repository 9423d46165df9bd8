// SnapshotSender: a leader's newest snapshot, to followers whose next entry is no longer in its
// log.
//
//   leader                            follower
//     ├── piece of no bytes ────────────►│    how far are you?
//     │◄─────────── next_offset ─────────┤    nowhere, or where an earlier transfer of this very
//     │                                  │    snapshot broke off
//     ├── pieces from next_offset ──────►│    a window of them (snapshot_window.h)
//     │◄─────────── next_offset ─────────┤    for each, once it is written there
//     :                                  :
//     │◄─────────── installed ───────────┤    once it is in use there: the core goes on with
//     │                                  │    the log
//
// All followers share one pace. If a follower reports no progress for a while, the leader asks
// again with a piece of no bytes, and continues from the answer. That one rule repairs every loss,
// and a follower that is away costs next to nothing.
//
// A transfer stays with its snapshot, also when newer ones have been taken. The leader keeps that
// file, and the log after it until the follower has reached the newest snapshot. If the log grows
// too long for that, it is compacted as usual, and the transfer starts over.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_SENDER_H_
#define LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_SENDER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "consensus/raft/types.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/health/disk_space.h"
#include "server/node/peers/peer_links.h"
#include "server/node/snapshots/snapshot_files.h"
#include "server/node/snapshots/snapshot_window.h"

namespace lockd::node {

class SnapshotSender {
 public:
  static constexpr size_t kPieceBytes = storage::kSnapshotReadBytesMax;

  // All arguments must outlive this object.
  SnapshotSender(NodeContext& context, SnapshotFiles& files, const DiskSpace& disk_space,
                 PeerLinks& peer_links)
      : context_(context),
        files_(files),
        disk_space_(disk_space),
        peer_links_(peer_links),
        pace_(context.options.snapshot_bytes_per_s) {}

  void OnReply(NodeId from, const raft::SnapshotChunkReply& reply);
  // True: the job was one of these.
  [[nodiscard]] bool OnJobDone(const storage::SnapshotJobDone& done);
  // Whenever something may have changed, at least once a turn: goes on with what is due.
  void OnTime(LocalTime now);
  // A follower needs a snapshot and there is none that would help it.
  [[nodiscard]] bool needs_snapshot() const { return needs_snapshot_; }
  // When OnTime has something to do; kNeverLocal: not before something happens.
  [[nodiscard]] LocalTime NextWakeup() const;

 private:
  // To one follower.
  struct Transfer {
    raft::SnapshotId snapshot;
    bool is_met = false;        // the follower has answered the last question
    uint64_t acknowledged = 0;  // the follower has written up to here
    uint64_t next_offset = 0;   // of the next piece
    uint64_t read = 0;          // the job that reads that piece; zero: none
    SnapshotWindow window;
    LocalTime ask_at;  // if the follower stays silent

    // Returns true if only the pace holds the next piece back.
    [[nodiscard]] bool can_send() const {
      return is_met && window.has_room() && next_offset < snapshot.bytes;
    }
    // The last reply to await is the one that the snapshot is installed.
    [[nodiscard]] bool awaits_reply() const { return !window.empty() || !can_send(); }
  };

  void FollowTargets();
  [[nodiscard]] bool StaysWithItsSnapshot(NodeId to, const Transfer& transfer) const;
  void ProtectWhatIsNeeded();
  [[nodiscard]] bool MayLogGrow() const;
  void GoOn(NodeId to, Transfer& transfer, LocalTime now);
  [[nodiscard]] int64_t AnswerNs(NodeId from) const;

  NodeContext& context_;
  SnapshotFiles& files_;
  const DiskSpace& disk_space_;
  PeerLinks& peer_links_;
  SnapshotPace pace_;
  std::map<NodeId, Transfer> transfers_;
  std::set<NodeId> catching_up_;  // have installed a snapshot, and lack entries of a newer one
  bool needs_snapshot_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_SENDER_H_
