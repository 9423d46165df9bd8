#include "server/node/replication/log_writer.h"

#include <utility>

#include "consensus/storage/wal_format.h"
#include "protocol/base/check.h"

namespace lockd::node {

void LogWriter::Start(raft::WriteRequest write) {
  storage::LogWrite job{.id = write.id,
                        .hard_state = write.hard_state,
                        .entries = std::move(write.entries),
                        .cluster_id = {},
                        .base = write.base,
                        .is_disk_low = disk_space_.is_low()};
  if (has_unsaved_cluster_id()) {
    saved_cluster_id_ = formation_.cluster_id();
    job.cluster_id = saved_cluster_id_;
  }
  const uint64_t disk_bytes = storage::BytesOnDisk(job);
  files_.log_disk_bytes += disk_bytes;
  files_.uncompacted_disk_bytes += disk_bytes;
  in_flight_.push_back({write.id, std::move(write.messages_once_durable),
                        depth_.OnStart(context_.now), context_.now});
  context_.outbox.StartDisk(std::move(job));
}

LocalTime LogWriter::NextOverlap() const {
  if (depth_.depth() == 1) return kNeverLocal;
  // If a majority has been faster than this disk, more writes to it would speed nothing up.
  const raft::Raft& raft = *context_.raft;
  if (raft.commit_index() >= raft.log().written_index()) return kNeverLocal;
  return depth_.NextOverlap(raft.is_leader());
}

void LogWriter::SaveClusterId() {
  if (!has_unsaved_cluster_id() || !is_idle()) return;
  Start({.id = NextOwnJobId(), .hard_state = {}, .entries = {}, .messages_once_durable = {}});
}

void LogWriter::OnDone(const storage::LogWriteDone& done) {
  LOCKD_CHECK(!in_flight_.empty() && in_flight_.front().id == done.id, "write ", done.id,
              " is done, but is not the oldest in flight");
  const Write write = std::move(in_flight_.front());
  in_flight_.pop_front();
  depth_.OnDone(write.start, done.took_ns);
  peer_links_.delays().OnSync(done.took_ns);
  context_.latencies.Record(Latency::kSync, done.took_ns);
  slow_disk_.OnWriteDone(context_.now, done.took_ns);
  if (IsOwnJob(write.id)) return;
  for (const raft::Message& message : write.messages_once_durable) peer_links_.Send(message);
  context_.raft->WriteCompleted(write.id);
}

}  // namespace lockd::node
