#include "server/node/replication/log_writer.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/storage/wal_format.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"

namespace lockd::node {
namespace {

// Below this level an upgrade can be undone, so the log must stay readable for older versions.
constexpr uint32_t kLogFormat3Level = 3;

}  // namespace

void LogWriter::Start(raft::WriteRequest write) {
  storage::LogWrite job{.id = write.id,
                        .hard_state = write.hard_state,
                        .entries = std::move(write.entries),
                        .cluster_id = {},
                        .base = write.base,
                        .needs_format_3 = uses_format_3(),
                        .is_disk_low = context_.disk_space.is_low()};
  if (has_unsaved_cluster_id()) {
    saved_cluster_id_ = context_.formation.cluster_id();
    job.cluster_id = saved_cluster_id_;
  }
  const uint64_t disk_bytes = storage::BytesOnDisk(
      job, job.needs_format_3 ? storage::WalFormat::k3 : storage::WalFormat::k2);
  context_.snapshots.log_disk_bytes += disk_bytes;
  context_.snapshots.uncompacted_disk_bytes += disk_bytes;
  in_flight_.push_back({write.id, std::move(write.messages_once_durable),
                        depth_.OnStart(context_.now), context_.now});
  context_.outbox.StartDisk(std::move(job));
}

bool LogWriter::uses_format_3() const {
  return context_.database->feature_level() >= kLogFormat3Level;
}

LocalTime LogWriter::NextOverlap() const {
  if (depth_.depth() == 1 || !uses_format_3()) return kNeverLocal;
  // If a majority has been faster than this disk, more writes to it would speed nothing up.
  const raft::Raft& raft = *context_.raft;
  if (raft.commit_index() >= raft.log().written_index()) return kNeverLocal;
  return depth_.NextOverlap(raft.is_leader());
}

void LogWriter::SaveClusterId() {
  if (!has_unsaved_cluster_id() || !is_idle()) return;
  Start({.id = job_ids_.Next(), .hard_state = {}, .entries = {}, .messages_once_durable = {}});
}

void LogWriter::OnDone(const storage::LogWriteDone& done) {
  LOCKD_CHECK(!in_flight_.empty() && in_flight_.front().id == done.id, "write ", done.id,
              " is done, but is not the oldest in flight");
  const Write write = std::move(in_flight_.front());
  in_flight_.pop_front();
  depth_.OnDone(write.start, done.took_ns);
  peer_links_.delays().OnSync(done.took_ns);
  context_.latencies.Record(Latency::kSync, done.took_ns);
  context_.slow_disk.OnWriteDone(context_.now, done.took_ns);
  if (OwnJobIds::IsOwn(write.id)) return;
  for (const raft::Message& message : write.messages_once_durable) peer_links_.Send(message);
  context_.raft->WriteCompleted(write.id);
}

void LogWriter::CheckDisk() {
  // Raft's ticks leave out most of the time for which the process was paused. The limit is half of
  // that at which a leader steps down without a successor.
  const raft::Core& core = context_.raft->core();
  const std::optional<raft::Tick> began = core.log().oldest_write_began();
  const bool is_hanging = began && core.now() - *began > core.options().write_stall_ticks_max / 2;
  const int64_t in_flight_ns = is_idle() ? 0 : context_.now - in_flight_.front().began;
  context_.slow_disk.OnTime(context_.now, in_flight_ns, is_hanging);
  const bool is_slow = context_.slow_disk.is_slow();
  if (std::exchange(is_logged_as_slow_, is_slow) == is_slow) return;
  if (is_slow) {
    context_.outbox.Warn(absl::StrCat("the disk is slow: log writes take longer than ",
                                      FormatDurationMs(context_.options.slow_disk_ms),
                                      " (--slow-disk-threshold) or hang; check the disk"));
  } else {
    context_.outbox.Note("the disk is no longer slow");
  }
}

}  // namespace lockd::node
