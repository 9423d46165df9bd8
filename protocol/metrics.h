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
#include <functional>
#include <iterator>

#include "absl/strings/string_view.h"

namespace lockd {

namespace pb {
class StatusReply;
}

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
    {"term", MetricKind::kGauge, MetricUnit::kIndex, "TERM", "Raft term that the node is in"},
    {"commit_index", MetricKind::kGauge, MetricUnit::kIndex, "COMMIT",
     "newest log entry known to be committed"},
    {"applied_index", MetricKind::kGauge, MetricUnit::kIndex, "APPLIED",
     "newest log entry in the node's state"},
    {"snapshot_index", MetricKind::kGauge, MetricUnit::kIndex, "SNAPSHOT",
     "log entry that the node's newest snapshot is the state after"},
    {"sessions", MetricKind::kGauge, MetricUnit::kCount, "SESSIONS", "open sessions"},
    {"locks", MetricKind::kGauge, MetricUnit::kCount, "LOCKS", "held locks"},
    {"waiters", MetricKind::kGauge, MetricUnit::kCount, "WAITERS", "requests that wait for a lock"},
    {"rss_bytes", MetricKind::kGauge, MetricUnit::kBytes, "MEMORY",
     "resident memory of the process"},
    {"disk_free_bytes", MetricKind::kGauge, MetricUnit::kBytes, "DISK FREE",
     "free space on the disk with the data directory, 0 until it is measured"},
    {"longest_turn_cpu_us", MetricKind::kGauge, MetricUnit::kMicroseconds, "",
     "longest turn of the event loop since the start, in CPU time"},
    {"longest_turn_wall_us", MetricKind::kGauge, MetricUnit::kMicroseconds, "",
     "longest turn of the event loop since the start, in wall time"},
    {"process_cpu_us", MetricKind::kCounter, MetricUnit::kMicroseconds, "",
     "CPU time that the process has used"},
    {"cluster_time_ms", MetricKind::kGauge, MetricUnit::kMilliseconds, "",
     "cluster time, by which leases expire"},
    {"first_index", MetricKind::kGauge, MetricUnit::kIndex, "", "oldest entry in the node's log"},
    {"last_index", MetricKind::kGauge, MetricUnit::kIndex, "", "newest entry in the node's log"},
    {"snapshots_taken", MetricKind::kCounter, MetricUnit::kCount, "",
     "snapshots that the node has taken of its own state"},
    {"snapshots_received", MetricKind::kCounter, MetricUnit::kCount, "",
     "snapshots that the node has received from a leader and loaded"},
    {"feature_level", MetricKind::kGauge, MetricUnit::kCount, "",
     "what all members understand of the log; raised some time after an upgrade"},
    {"lock_events", MetricKind::kGauge, MetricUnit::kCount, "",
     "events of locks that the node remembers for those who watch"},
    {"watches", MetricKind::kGauge, MetricUnit::kCount, "",
     "requests that wait for events of locks"},
    {"client_connections", MetricKind::kGauge, MetricUnit::kCount, "",
     "connections at the node's client port"},
    {"locks_granted", MetricKind::kCounter, MetricUnit::kCount, "",
     "locks that were granted, in entries that the node has applied"},
    {"locks_released", MetricKind::kCounter, MetricUnit::kCount, "",
     "locks that their owners have released, in entries that the node has applied"},
    {"locks_lost", MetricKind::kCounter, MetricUnit::kCount, "",
     "locks whose owners expired, disconnected, held them too long or lost them to an operator"},
    {"digest_alarms", MetricKind::kCounter, MetricUnit::kCount, "",
     "points at which the node, as leader, found states that differ and no majority for any"},
    {"tls_handshakes", MetricKind::kCounter, MetricUnit::kCount, "",
     "TLS handshakes that were completed, with clients and nodes"},
    {"tls_resumptions", MetricKind::kCounter, MetricUnit::kCount, "",
     "completed TLS handshakes that a ticket made short"},
    {"tls_failures", MetricKind::kCounter, MetricUnit::kCount, "",
     "TLS handshakes that were refused or not finished"},
    {"policy_version", MetricKind::kGauge, MetricUnit::kCount, "",
     "how often the cluster's policy was set or removed"},
    {"requests_denied", MetricKind::kCounter, MetricUnit::kCount, "",
     "requests that the policy did not allow"},
    {"audit_lines_dropped", MetricKind::kCounter, MetricUnit::kCount, "",
     "lines of the audit log that could not be written"},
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

void FillMetrics(const MetricValues& values, pb::StatusReply* status);
// Calls `take(name, value)` for each metric in the reply, those without a row here too.
void ReadMetrics(const pb::StatusReply& status,
                 const std::function<void(absl::string_view, uint64_t)>& take);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_METRICS_H_
