// SnapshotFiles: what the units that deal with snapshots share: which ones are kept on
// disk, the numbers of jobs and drafts, and what status shows.
//
// Two that verified are kept, and the log begins after the older one's base: so a damaged newest
// snapshot costs nothing, and a follower that is a little behind finds its entries in the log. For
// a follower that catches up from a snapshot, the leader keeps more (snapshot_sender.h).
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_FILES_H_
#define LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_FILES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/check.h"
#include "protocol/base/time.h"
#include "server/node/outbox.h"

namespace lockd::node {

// SnapshotPace: spreads the bytes of snapshots over time, so that commits get their share of disk
// and network.
class SnapshotPace {
 public:
  explicit SnapshotPace(uint64_t bytes_per_s) : bytes_per_s_(bytes_per_s) {
    LOCKD_CHECK(bytes_per_s > 0);
  }

  // When the next bytes may go.
  [[nodiscard]] LocalTime NextWakeup() const { return due_at_; }
  [[nodiscard]] bool IsDue(LocalTime now) const { return now >= due_at_; }

  void Spent(size_t bytes, LocalTime now) {
    const auto cost_ns =
        static_cast<int64_t>(static_cast<uint64_t>(bytes) * 1'000'000'000 / bytes_per_s_);
    due_at_ = std::max(due_at_, now - kCatchUpNs) + cost_ns;
  }

 private:
  // A turn that came late by no more than this does not slow things down; a longer pause is not
  // made up for by a burst.
  static constexpr int64_t kCatchUpNs = 10 * kNanosPerMilli;

  uint64_t bytes_per_s_;
  LocalTime due_at_;
};

class SnapshotFiles {
 public:
  // `outbox` must outlive this.
  SnapshotFiles(Outbox& outbox, std::vector<raft::SnapshotId> kept)
      : outbox_(outbox), kept_(std::move(kept)) {}

  // Gives the job its number and starts it. Jobs are carried out and answered in this order.
  uint64_t Start(storage::SnapshotJob job);
  // A number that no other draft of this process has.
  [[nodiscard]] uint64_t NewDraft() { return ++last_draft_; }

  // Those that verified when they were last looked at, ascending.
  [[nodiscard]] const std::vector<raft::SnapshotId>& kept() const { return kept_; }
  [[nodiscard]] bool IsKept(const raft::SnapshotId& snapshot) const;
  [[nodiscard]] raft::Index newest_index() const {
    return kept_.empty() ? raft::Index{0} : kept_.back().base.index;
  }
  // The newest one from which a follower can go on with this log.
  [[nodiscard]] std::optional<raft::SnapshotId> Newest(raft::Index first_index) const;

  // A snapshot was finished: these are kept now. The log forgets what it need not hold any more.
  void OnFinished(std::vector<raft::SnapshotId> kept, raft::Raft& raft);
  // It is not used again.
  void Forget(const raft::SnapshotId& snapshot);
  // It could not be read, which is a warning unless newer ones have taken its place. It is not used
  // again.
  void OnUnreadable(const raft::SnapshotId& snapshot, const absl::Status& status);

  // The disk space that log writes have taken since the last snapshot began.
  uint64_t log_disk_bytes = 0;
  // The same since the log was last compacted.
  uint64_t uncompacted_disk_bytes = 0;

  // -- set by the sender --
  std::vector<raft::SnapshotId> being_sent;  // these are not removed
  std::optional<raft::Index> needed_after;   // the log is not compacted beyond this entry

  // -- for status --
  uint64_t taken = 0;
  uint64_t received = 0;  // and installed

 private:
  Outbox& outbox_;
  std::vector<raft::SnapshotId> kept_;
  uint64_t last_job_ = 0;
  uint64_t last_draft_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_FILES_H_
