#include "server/http/metrics_text.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/latencies.h"
#include "server/node/health/problems.h"

namespace lockd::http {
namespace {

constexpr uint64_t kUsPerSecond = 1'000'000;

// Formats microseconds as seconds without trailing zeros: 64 becomes "0.000064".
std::string Seconds(uint64_t us) {
  std::string text = absl::StrFormat("%d.%06d", us / kUsPerSecond, us % kUsPerSecond);
  text.erase(text.find_last_not_of('0') + 1);
  return std::string(absl::StripSuffix(text, "."));
}

std::string Shown(MetricUnit unit, uint64_t value) {
  if (unit == MetricUnit::kMicroseconds) return Seconds(value);
  if (unit == MetricUnit::kMilliseconds) return Seconds(value * 1'000);
  return absl::StrCat(value);
}

std::string LabelValue(absl::string_view text) {
  return absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
}

void AddHead(absl::string_view name, absl::string_view type, absl::string_view help,
             std::string* text) {
  absl::StrAppend(text, "# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
}

void AddGauge(absl::string_view name, absl::string_view help, uint64_t value, std::string* text) {
  AddHead(name, "gauge", help, text);
  absl::StrAppend(text, name, " ", value, "\n");
}

void AddHistogram(const LatencyRow& row, const LatencyHistogram& histogram, std::string* text) {
  const std::string name = absl::StrCat("lockd_", row.name, "_seconds");
  AddHead(name, "histogram", row.help, text);
  uint64_t count = 0;
  for (size_t bucket = 0; bucket < LatencyHistogram::kBounds; ++bucket) {
    count += histogram.counts()[bucket];
    absl::StrAppend(text, name, "_bucket{le=\"", Seconds(LatencyHistogram::BoundUs(bucket)), "\"} ",
                    count, "\n");
  }
  count += histogram.counts().back();
  absl::StrAppend(text, name, "_bucket{le=\"+Inf\"} ", count, "\n", name, "_sum ",
                  Seconds(histogram.sum_us()), "\n", name, "_count ", count, "\n");
}

void AddFollowers(const node::Diagnostics& diagnostics, std::string* text) {
  if (diagnostics.followers.empty()) return;
  AddHead("lockd_follower_lag_entries", "gauge",
          "Number of log entries that a follower is behind the leader (leader only)", text);
  for (const node::FollowerLag& follower : diagnostics.followers) {
    absl::StrAppend(text, "lockd_follower_lag_entries{node_id=\"", follower.node_id, "\"} ",
                    follower.entries, "\n");
  }
  AddHead("lockd_follower_connected", "gauge",
          "1 if a follower has recently responded to the leader, else 0 (leader only)", text);
  for (const node::FollowerLag& follower : diagnostics.followers) {
    absl::StrAppend(text, "lockd_follower_connected{node_id=\"", follower.node_id, "\"} ",
                    follower.is_connected ? 1 : 0, "\n");
  }
}

// Escaping also makes the label valid UTF-8, without which Prometheus rejects the whole scrape.
std::string PrefixLabel(const node::PrefixMetrics& metrics) {
  return absl::StrCat("prefix=\"", LabelValue(EscapeName(metrics.prefix)), "\"");
}

void AddDurations(absl::string_view name, absl::string_view label,
                  const node::DurationHistogram& histogram, std::string* text) {
  const auto& bounds = node::DurationHistogram::kBoundsMs;
  uint64_t count = 0;
  for (size_t bucket = 0; bucket <= bounds.size(); ++bucket) {
    count += histogram.counts[bucket];
    const std::string bound =
        bucket < bounds.size() ? Shown(MetricUnit::kMilliseconds, bounds[bucket]) : "+Inf";
    absl::StrAppend(text, name, "_bucket{", label, ",le=\"", bound, "\"} ", count, "\n");
  }
  absl::StrAppend(text, name, "_sum{", label, "} ",
                  Shown(MetricUnit::kMilliseconds, histogram.sum_ms), "\n", name, "_count{", label,
                  "} ", count, "\n");
}

void AddPrefixes(const node::Diagnostics& diagnostics, std::string* text) {
  AddHead("lockd_prefix_oldest_hold_seconds", "gauge",
          "Age of the oldest current hold, or 0 if there is none, by the label prefix", text);
  for (const node::PrefixMetrics& each : diagnostics.prefixes) {
    absl::StrAppend(text, "lockd_prefix_oldest_hold_seconds{", PrefixLabel(each), "} ",
                    Shown(MetricUnit::kMilliseconds, each.oldest_hold_ms), "\n");
  }
  AddHead("lockd_prefix_held_locks", "gauge",
          "Number of locks that have a holder, by the label prefix", text);
  for (const node::PrefixMetrics& each : diagnostics.prefixes) {
    absl::StrAppend(text, "lockd_prefix_held_locks{", PrefixLabel(each), "} ", each.held_locks,
                    "\n");
  }
  AddHead("lockd_prefix_waiters", "gauge",
          "Number of requests that wait for a lock, by the label prefix", text);
  for (const node::PrefixMetrics& each : diagnostics.prefixes) {
    absl::StrAppend(text, "lockd_prefix_waiters{", PrefixLabel(each), "} ", each.waiters, "\n");
  }
  AddHead("lockd_prefix_hold_seconds", "histogram",
          "Seconds from a grant until the lock was released or lost, by the label prefix", text);
  for (const node::PrefixMetrics& each : diagnostics.prefixes) {
    AddDurations("lockd_prefix_hold_seconds", PrefixLabel(each), each.holds, text);
  }
  AddHead("lockd_prefix_wait_seconds", "histogram",
          "Seconds that requests spent in a queue, granted or not, by the label prefix", text);
  for (const node::PrefixMetrics& each : diagnostics.prefixes) {
    AddDurations("lockd_prefix_wait_seconds", PrefixLabel(each), each.waits, text);
  }
}

// Until the node has scanned its holds there are no samples, because 0 would mean "no marker".
void AddJobs(const node::JobReport& report, std::string* text) {
  std::map<JobState, size_t> counts;
  std::string successes;
  std::string failures;
  if (report.all != nullptr) {
    for (const JobState state : kJobStates) counts[state] = 0;
    for (const ScheduledJob& job : report.all->jobs()) {
      const JobState state = job.StateAt(report.now.value());
      ++counts[state];
      if (!job.is_expected) continue;
      const std::string label = absl::StrCat("{name=\"", LabelValue(EscapeName(job.name)), "\"} ");
      absl::StrAppend(&successes, "lockd_job_last_success_timestamp_seconds", label,
                      job.last_success ? job.last_success->marker.timestamp / 1'000 : 0, "\n");
      const bool has_failed = state == JobState::kFailed || state == JobState::kLost;
      absl::StrAppend(&failures, "lockd_job_failed", label, has_failed ? 1 : 0, "\n");
    }
  }
  AddHead("lockd_jobs", "gauge",
          "Number of scheduled jobs by the label state (done, running, missing, lost, failed), "
          "among those of "
          "--metric-jobs and up to 1,000 others that have a marker",
          text);
  for (const auto& [state, count] : counts) {
    absl::StrAppend(text, "lockd_jobs{state=\"", ToString(state), "\"} ", count, "\n");
  }
  AddHead("lockd_job_last_success_timestamp_seconds", "gauge",
          "Unix time of the last success of a job of --metric-jobs, or 0 if it has no marker of "
          "one, by the label name",
          text);
  text->append(successes);
  AddHead("lockd_job_failed", "gauge",
          "1 if the last run of a job of --metric-jobs has failed or lost its lock, else 0, by the "
          "label name",
          text);
  text->append(failures);
}

void AddProblems(const pb::StatusReply& status, std::string* text) {
  AddHead("lockd_problem", "gauge",
          "1 while this node reports the problem that the label code names, else 0", text);
  for (const ProblemKind& kind : kProblemKinds) {
    const bool is_reported =
        std::any_of(status.problems().begin(), status.problems().end(),
                    [&kind](const pb::Problem& problem) { return problem.code() == kind.code; });
    absl::StrAppend(text, "lockd_problem{code=\"", kind.code, "\"} ", is_reported ? 1 : 0, "\n");
  }
}

}  // namespace

std::string PrometheusName(const Metric& metric) {
  absl::string_view name = metric.name;
  const bool is_time =
      (metric.unit == MetricUnit::kMicroseconds && absl::ConsumeSuffix(&name, "_us")) ||
      (metric.unit == MetricUnit::kMilliseconds && absl::ConsumeSuffix(&name, "_ms"));
  const absl::string_view unit = is_time ? "_seconds" : "";
  return absl::StrCat("lockd_", name, unit, metric.kind == MetricKind::kCounter ? "_total" : "");
}

std::string MetricsText(const pb::StatusReply& status, const node::Diagnostics& diagnostics) {
  std::string text;
  AddHead("lockd_info", "gauge",
          "Always 1; the labels give the node ID, the cluster name and the version", &text);
  absl::StrAppend(&text, "lockd_info{node_id=\"", status.node_id(), "\",cluster_name=\"",
                  LabelValue(status.cluster_name()), "\",version=\"", LabelValue(status.version()),
                  "\"} 1\n");
  AddGauge("lockd_is_leader", "1 if this node is the leader, else 0",
           status.role() == "leader" ? 1 : 0, &text);
  AddGauge("lockd_has_leader", "1 if this node is the leader or knows the leader, else 0",
           status.leader_id() != 0 ? 1 : 0, &text);
  AddGauge("lockd_disk_is_low",
           "1 if free disk space is below --disk-reserve, else 0; a leader then refuses new "
           "sessions and acquires",
           status.disk_is_low() ? 1 : 0, &text);
  ReadMetrics(status, [&text](absl::string_view name, uint64_t value) {
    const auto* const metric = std::find_if(std::begin(kMetrics), std::end(kMetrics),
                                            [name](const Metric& row) { return row.name == name; });
    const std::string shown = PrometheusName(*metric);
    AddHead(shown, metric->kind == MetricKind::kCounter ? "counter" : "gauge", metric->help, &text);
    absl::StrAppend(&text, shown, " ", Shown(metric->unit, value), "\n");
  });
  AddProblems(status, &text);
  AddFollowers(diagnostics, &text);
  AddPrefixes(diagnostics, &text);
  AddJobs(diagnostics.jobs, &text);
  for (size_t row = 0; row < kLatencyCount; ++row) {
    AddHistogram(kLatencies[row], diagnostics.latencies.Of(static_cast<Latency>(row)), &text);
  }
  return text;
}

std::string ApiMetricsText(const ApiMetrics& metrics) {
  std::string text;
  AddGauge("lockd_api_connections", "Number of open connections to the HTTP API",
           metrics.connections, &text);
  AddGauge("lockd_api_buffer_bytes", "Bytes in use of the HTTP API's buffer budget",
           metrics.buffer_bytes, &text);
  AddHead("lockd_api_evictions_total", "counter",
          "Connections that the HTTP API closed for lack of connections or buffers", &text);
  absl::StrAppend(&text, "lockd_api_evictions_total ", metrics.evictions.load(), "\n");
  AddHead("lockd_api_requests_total", "counter",
          "Responses of the HTTP API, with the labels route and status", &text);
  for (const auto& [labels, count] : metrics.requests()) {
    absl::StrAppend(&text, "lockd_api_requests_total{route=\"", labels.first, "\",status=\"",
                    labels.second, "\"} ", count, "\n");
  }
  return text;
}

}  // namespace lockd::http
