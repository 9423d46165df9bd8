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
#include "server/node/peers/peer_links.h"
#include "server/node/replication/own_job_ids.h"
#include "server/node/replication/write_depth.h"

namespace lockd::node {

class LogWriter {
 public:
  // All arguments must outlive this object.
  LogWriter(NodeContext& context, PeerLinks& peer_links, OwnJobIds& job_ids)
      : context_(context),
        peer_links_(peer_links),
        job_ids_(job_ids),
        saved_cluster_id_(context.options.cluster_id) {}

  // Starts the write. If the directory lacks the cluster id, the write includes it.
  void Start(raft::WriteRequest write);
  // If the directory lacks the cluster id and no write is in flight, starts a write for the id.
  void SaveClusterId();
  // Completes the oldest write in flight: sends its messages and, if Raft requested the write,
  // reports it to Raft.
  void OnDone(const storage::LogWriteDone& done);
  // Call regularly. Notices a write that hangs, and logs when the disk becomes slow or recovers.
  void CheckDisk();

  // Returns the earliest time for a write that overlaps those in flight, or kNeverLocal.
  [[nodiscard]] LocalTime NextOverlap() const;
  [[nodiscard]] bool MayStart() const { return is_idle() || NextOverlap() <= context_.now; }
  [[nodiscard]] bool is_idle() const { return in_flight_.empty(); }
  [[nodiscard]] bool has_unsaved_cluster_id() const {
    return saved_cluster_id_ != context_.formation.cluster_id();
  }

 private:
  struct Write {
    uint64_t id = 0;
    std::vector<raft::Message> messages_once_durable;
    WriteDepth::Start start;
    LocalTime began;
  };

  [[nodiscard]] bool uses_format_3() const;

  NodeContext& context_;
  PeerLinks& peer_links_;
  OwnJobIds& job_ids_;
  WriteDepth depth_;
  bool is_logged_as_slow_ = false;
  std::deque<Write> in_flight_;  // oldest first
  ClusterId saved_cluster_id_;   // in the directory, or in a write in flight
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_LOG_WRITER_H_
