// LogWriter: starts the writes to the node's log and tracks them until they are durable.
//
// Some Raft messages, such as votes and acknowledgements, must not be sent before a write is
// durable. Raft attaches them to that write, and LogWriter holds them back until it completes. It
// also stores the cluster id in the data directory once the node has learned it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_LOG_WRITER_H_
#define LOCKD_SERVER_NODE_REPLICATION_LOG_WRITER_H_

#include <cstdint>
#include <deque>
#include <vector>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/health/disk_space.h"
#include "server/node/health/slow_disk.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/node/replication/write_depth.h"
#include "server/node/snapshots/snapshot_files.h"

namespace lockd::node {

class LogWriter {
 public:
  // All arguments must outlive this object.
  LogWriter(NodeContext& context, const Formation& formation, const DiskSpace& disk_space,
            SlowDisk& slow_disk, SnapshotFiles& files, PeerLinks& peer_links)
      : context_(context),
        formation_(formation),
        disk_space_(disk_space),
        slow_disk_(slow_disk),
        files_(files),
        peer_links_(peer_links),

        saved_cluster_id_(context.options.cluster_id) {}

  // Starts the write. If the directory lacks the cluster id, the write includes it.
  void Start(raft::WriteRequest write);
  // If the directory lacks the cluster id and no write is in flight, starts a write for the id.
  void SaveClusterId();
  // Completes the oldest write in flight: sends its messages and, if Raft requested the write,
  // reports it to Raft.
  void OnDone(const storage::LogWriteDone& done);

  // Returns an id for a read or write that the node starts without a request from Raft. Its top bit
  // is set, so it cannot collide with the ids that Raft assigns.
  [[nodiscard]] uint64_t NextOwnJobId() { return kOwnJobBit | ++own_jobs_; }
  [[nodiscard]] static bool IsOwnJob(uint64_t id) { return (id & kOwnJobBit) != 0; }

  // Returns the age of the oldest write in flight, or zero.
  [[nodiscard]] int64_t in_flight_ns() const {
    return is_idle() ? 0 : context_.now - in_flight_.front().began;
  }
  // Returns the earliest time for a write that overlaps those in flight, or kNeverLocal.
  [[nodiscard]] LocalTime NextOverlap() const;
  [[nodiscard]] bool MayStart() const { return is_idle() || NextOverlap() <= context_.now; }
  [[nodiscard]] bool is_idle() const { return in_flight_.empty(); }
  [[nodiscard]] bool has_unsaved_cluster_id() const {
    return saved_cluster_id_ != formation_.cluster_id();
  }

 private:
  static constexpr uint64_t kOwnJobBit = uint64_t{1} << 63;

  struct Write {
    uint64_t id = 0;
    std::vector<raft::Message> messages_once_durable;
    WriteDepth::Start start;
    LocalTime began;
  };

  NodeContext& context_;
  const Formation& formation_;
  const DiskSpace& disk_space_;
  SlowDisk& slow_disk_;
  SnapshotFiles& files_;
  PeerLinks& peer_links_;
  uint64_t own_jobs_ = 0;
  WriteDepth depth_;
  std::deque<Write> in_flight_;  // oldest first
  ClusterId saved_cluster_id_;   // in the directory, or in a write in flight
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_LOG_WRITER_H_
