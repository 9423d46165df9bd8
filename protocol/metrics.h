// The table of what a node counts and measures. Status replies, `lockctl status` and its JSON are
// made from these rows.
//
//   context.metrics.Add("digest_alarms");         // a name that has no row does not compile
//   context.metrics.Set("rss_bytes", bytes);
//
// On the wire a metric goes by its name, so that an older client shows what a newer node counts.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_METRICS_H_
#define LOCKD_PROTOCOL_METRICS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace lockd {

enum class MetricKind : uint8_t {
  kGauge,    // goes up and down
  kCounter,  // only grows, from zero when the process starts
};

enum class MetricUnit : uint8_t { kCount, kIndex, kBytes, kMicroseconds, kMilliseconds };

struct Metric {
  absl::string_view name;  // snake_case, its unit last; the key in JSON
  MetricKind kind;
  MetricUnit unit;
  absl::string_view column;  // of `lockctl status`; empty: only in its JSON
  absl::string_view help;
};

// In the order in which they are shown. Names are never changed: scripts and dashboards use them.
inline constexpr Metric kMetrics[] = {
    {"term", MetricKind::kGauge, MetricUnit::kIndex, "TERM", "Current Raft term of this node"},
    {"commit_index", MetricKind::kGauge, MetricUnit::kIndex, "COMMIT",
     "Index of the newest log entry known to be committed"},
    {"applied_index", MetricKind::kGauge, MetricUnit::kIndex, "APPLIED",
     "Index of the newest log entry applied to this node's state"},
    {"snapshot_index", MetricKind::kGauge, MetricUnit::kIndex, "SNAPSHOT",
     "Index of the last log entry included in this node's newest snapshot"},
    {"sessions", MetricKind::kGauge, MetricUnit::kCount, "SESSIONS", "Number of open sessions"},
    {"locks", MetricKind::kGauge, MetricUnit::kCount, "LOCKS",
     "Number of held and delayed locks, including job markers"},
    {"waiters", MetricKind::kGauge, MetricUnit::kCount, "WAITERS",
     "Number of requests waiting for a lock"},
    {"rss_bytes", MetricKind::kGauge, MetricUnit::kBytes, "MEMORY",
     "Resident memory of the process, in bytes"},
    {"disk_free_bytes", MetricKind::kGauge, MetricUnit::kBytes, "DISK FREE",
     "Free space on the data directory's disk, in bytes; 0 until first measured"},
    {"longest_turn_cpu_us", MetricKind::kGauge, MetricUnit::kMicroseconds, "",
     "Longest event loop iteration since the process started, in seconds of CPU time"},
    {"longest_turn_wall_us", MetricKind::kGauge, MetricUnit::kMicroseconds, "",
     "Longest event loop iteration since the process started, in seconds of wall time"},
    {"process_cpu_us", MetricKind::kCounter, MetricUnit::kMicroseconds, "",
     "CPU time used by the process, in seconds"},
    {"process_written_bytes", MetricKind::kCounter, MetricUnit::kBytes, "",
     "Bytes that the process has written to disks; 0 if the system does not count them"},
    {"cluster_time_ms", MetricKind::kGauge, MetricUnit::kMilliseconds, "",
     "Cluster time, the clock by which leases expire, in seconds"},
    {"first_index", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Index of the oldest entry in this node's log"},
    {"last_index", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Index of the newest entry in this node's log"},
    {"durable_index", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Index of the newest log entry on this node's disk; below the commit index if the disk lags"},
    {"snapshots_taken", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of snapshots that this node has taken of its own state"},
    {"snapshots_received", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of snapshots that this node has received from a leader and loaded"},
    {"feature_level", MetricKind::kGauge, MetricUnit::kCount, "",
     "Feature level of the cluster; lockctl status shows when a raise is due"},
    {"lock_events", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of lock events that this node retains for watches"},
    {"watches", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of watch requests waiting for lock events"},
    {"client_connections", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of open connections on this node's client port, and of clients relayed to this node"},
    {"spare_connections", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of open connections on this node's client port that clients keep for a failover"},
    {"plain_connections", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of open connections on this node's client port that do not use TLS"},
    {"trunks", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of other nodes to which this node has a working trunk for relayed clients"},
    {"trunk_channels_out", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of clients that this node relays over its trunks"},
    {"trunk_channels_in", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of clients that other nodes relay to this node over their trunks"},
    {"trunk_waiting_bytes", MetricKind::kGauge, MetricUnit::kBytes, "",
     "Bytes of relayed clients that wait at this node for room on a trunk"},
    {"trunk_breaks", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of times that a trunk of this node broke or stalled while it relayed clients"},
    {"trunk_channels_dropped", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of relays that this node ended because too many of their bytes were waiting"},
    {"locks_granted", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of lock grants in the log entries that this node has applied"},
    {"locks_released", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of releases by holders in the log entries that this node has applied"},
    {"locks_lost", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of locks lost to session expiry, a disconnect, the hold limit or an operator"},
    {"hold_ends_evicted", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of lost locks that the cluster forgot early, because it remembers only 100,000"},
    {"digest_alarms", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of times that this node, as leader, found differing state digests with no majority"},
    {"tls_handshakes", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of completed TLS handshakes with clients and other nodes"},
    {"tls_resumptions", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of completed TLS handshakes that were resumed with a TLS session ticket"},
    {"tls_failures", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of TLS handshakes that were rejected or not completed"},
    {"certificate_expiry_timestamp_seconds", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Unix time at which the first certificate in this node's chain expires; 0 without TLS"},
    {"authority_expiry_timestamp_seconds", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Unix time at which the trusted CA of this node's certificate expires; 0 without TLS"},
    {"expiring_client_handshakes", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of TLS handshakes in which the client's certificate was due for renewal"},
    {"tls_files_rejected", MetricKind::kGauge, MetricUnit::kCount, "",
     "1 while a changed certificate, key, CA file or revocation list cannot be used, else 0"},
    {"policy_version", MetricKind::kGauge, MetricUnit::kCount, "",
     "Number of times that the cluster's access policy was set or removed"},
    {"requests_denied", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of requests denied by the access policy"},
    {"quota_refusals", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of requests and connections refused because a principal had reached a quota"},
    {"audit_lines_dropped", MetricKind::kCounter, MetricUnit::kCount, "",
     "Number of audit log lines that could not be written"},
    {"last_backup_timestamp_seconds", MetricKind::kGauge, MetricUnit::kIndex, "",
     "Unix time at which a backup from this node was last saved; 0 if none since it started"},
};
inline constexpr size_t kMetricCount = std::size(kMetrics);

// Names a row; one that does not exist does not compile.
class MetricId {
 public:
  consteval MetricId(const char* name) : row_(Find(name)) {}  // NOLINT(google-explicit-constructor)
  [[nodiscard]] constexpr size_t row() const { return row_; }

 private:
  static consteval size_t Find(absl::string_view name) {
    size_t row = 0;
    while (kMetrics[row].name != name) ++row;  // past the end: the metric has no row in the table
    return row;
  }
  size_t row_;
};

// One value for each row.
class MetricValues {
 public:
  void Set(MetricId metric, uint64_t value) { values_[metric.row()] = value; }
  void Add(MetricId metric, uint64_t more = 1) { values_[metric.row()] += more; }
  [[nodiscard]] uint64_t Get(MetricId metric) const { return values_[metric.row()]; }
  // By row of kMetrics.
  [[nodiscard]] const std::array<uint64_t, kMetricCount>& all() const { return values_; }

 private:
  std::array<uint64_t, kMetricCount> values_{};
};

// Some metrics also have a field of their own in a StatusReply, where clients look for them.
template <typename Status>
struct MetricField {
  MetricId id;
  uint64_t (Status::*get)() const;
  void (Status::*set)(uint64_t);
};
template <typename Status>
inline constexpr MetricField<Status> kMetricFields[] = {
    {"commit_index", &Status::commit_index, &Status::set_commit_index},
    {"snapshot_index", &Status::snapshot_index, &Status::set_snapshot_index},
    {"sessions", &Status::sessions, &Status::set_sessions},
    {"locks", &Status::locks, &Status::set_locks},
    {"waiters", &Status::waiters, &Status::set_waiters},
    {"rss_bytes", &Status::rss_bytes, &Status::set_rss_bytes},
    {"disk_free_bytes", &Status::disk_free_bytes, &Status::set_disk_free_bytes},
    {"longest_turn_cpu_us", &Status::longest_turn_cpu_us, &Status::set_longest_turn_cpu_us},
    {"longest_turn_wall_us", &Status::longest_turn_wall_us, &Status::set_longest_turn_wall_us},
    {"process_cpu_us", &Status::process_cpu_us, &Status::set_process_cpu_us},
    {"first_index", &Status::first_index, &Status::set_first_index},
    {"last_index", &Status::last_index, &Status::set_last_index},
    {"snapshots_taken", &Status::snapshots_taken, &Status::set_snapshots_taken},
    {"snapshots_received", &Status::snapshots_received, &Status::set_snapshots_received},
    {"digest_alarms", &Status::digest_alarms, &Status::set_digest_alarms},
};

// Returns the field of the metric in this row, or null if it has none.
template <typename Status>
[[nodiscard]] const MetricField<Status>* FindMetricField(size_t row) {
  for (const MetricField<Status>& field : kMetricFields<Status>) {
    if (field.id.row() == row) return &field;
  }
  return nullptr;
}

// Returns the value of the metric in this row if the stamp has it.
[[nodiscard]] std::optional<uint64_t> MetricInStamp(const auto& stamp, size_t row) {
  if (row == MetricId("term").row()) return stamp.term();
  if (row == MetricId("applied_index").row()) return stamp.applied_index();
  if (row != MetricId("cluster_time_ms").row()) return std::nullopt;
  return static_cast<uint64_t>(stamp.cluster_time_ms());
}

template <typename Status>
void FillMetrics(const MetricValues& values, Status* status) {
  for (size_t row = 0; row < kMetricCount; ++row) {
    if (const auto* const field = FindMetricField<Status>(row)) {
      (status->*field->set)(values.all()[row]);
    } else if (!MetricInStamp(status->stamp(), row)) {
      auto& reading = *status->add_metrics();
      reading.set_name(std::string(kMetrics[row].name));
      reading.set_value(values.all()[row]);
    }
  }
}

// Calls `take(name, value)` for each metric in the reply, those without a row here too.
template <typename Status>
void ReadMetrics(const Status& status, const auto& take) {
  for (size_t row = 0; row < kMetricCount; ++row) {
    if (const auto* const field = FindMetricField<Status>(row)) {
      take(kMetrics[row].name, (status.*field->get)());
    } else if (const std::optional<uint64_t> value = MetricInStamp(status.stamp(), row)) {
      take(kMetrics[row].name, *value);
    }
  }
  for (const auto& reading : status.metrics()) take(reading.name(), reading.value());
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_METRICS_H_
