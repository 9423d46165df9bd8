#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "tools/lockbench/report.h"
#include "tools/lockbench/verdict.h"

namespace lockd::lockbench {
namespace {

constexpr uint64_t kMiB = 1024 * 1024;
constexpr std::chrono::milliseconds kLagWorthTelling{100};

double InSeconds(std::chrono::nanoseconds time) {
  return std::chrono::duration<double>(time).count();
}

std::string Line(absl::string_view what, const LatencySummary& summary) {
  if (summary.count == 0) return absl::StrFormat("%-10s none\n", what);
  return absl::StrFormat("%-10s p50 %s, p90 %s, p99 %s, p99.9 %s, max %s\n", what,
                         FormatLatency(summary.p50_us), FormatLatency(summary.p90_us),
                         FormatLatency(summary.p99_us), FormatLatency(summary.p999_us),
                         FormatLatency(summary.max_us));
}

std::string Title(const Arguments& arguments, const Measurement& measurement) {
  if (arguments.workload == Workload::kIdle) {
    return absl::StrFormat("idle, %d sessions that hold a lock, %d held, %.1f s\n",
                           arguments.connections, arguments.held, measurement.elapsed_s);
  }
  const bool is_blocking = arguments.threads > 0 && arguments.workload != Workload::kCached;
  std::string text = absl::StrFormat("%s, %s%d %s on %d connections", ToString(arguments.workload),
                                     arguments.rate > 0 ? "up to " : "", arguments.in_flight,
                                     is_blocking ? "threads" : "in flight", arguments.connections);
  if (arguments.connections > arguments.in_flight) {
    absl::StrAppend(&text, " (", arguments.connections - arguments.in_flight, " idle)");
  }
  if (!arguments.api.empty()) text += " to the HTTP API";
  absl::StrAppend(&text, ", ", arguments.keys, " keys");
  if (arguments.zipf > 0) absl::StrAppend(&text, " (Zipf ", arguments.zipf, ")");
  if (arguments.locks_per_request > 1) {
    absl::StrAppend(&text, ", ", arguments.locks_per_request, " in each request");
  }
  if (arguments.readers_percent > 0) {
    absl::StrAppend(&text, ", ", arguments.readers_percent, " % readers");
  }
  if (arguments.hold_max.count() > 0) {
    absl::StrAppend(&text, ", holds of ", FormatDurationMs(arguments.hold_min.count()));
  }
  if (arguments.hold_max > arguments.hold_min) {
    absl::StrAppend(&text, "..", FormatDurationMs(arguments.hold_max.count()));
  }
  if (arguments.has_random_arrivals) text += ", random arrivals";
  absl::StrAppendFormat(&text, ", %d held, %.1f s\n", arguments.held, measurement.elapsed_s);
  return text;
}

std::string Counts(const Arguments& arguments, const Measurement& measurement) {
  const double per_s = measurement.CyclesPerSecond();
  std::string text = per_s < 10 ? absl::StrFormat("cycles     %.2g/s", per_s)
                                : absl::StrFormat("cycles     %.0f/s", per_s);
  absl::StrAppend(&text, ", ", measurement.errors, " errors");
  if (measurement.lost_locks > 0) {
    absl::StrAppend(&text, ", including ", measurement.lost_locks, " lost locks with a TTL of ",
                    FormatDurationMs(arguments.ttl.count()));
  }
  if (!measurement.first_error.empty()) {
    absl::StrAppend(&text, "; the first: ", EscapeName(measurement.first_error));
  }
  text += '\n';
  if (arguments.rate > 0) absl::StrAppend(&text, RateVerdict(arguments, measurement));
  if (arguments.workload == Workload::kCached) {
    absl::StrAppendFormat(&text, "cached     %d of %d cycles needed a grant from the cluster\n",
                          measurement.cached_grants, measurement.Cycles());
  }
  return text;
}

std::string LatencyLines(const Arguments& arguments, const Measurement& measurement) {
  if (arguments.workload == Workload::kIdle) return "";
  const bool is_one_call = IsOneCall(arguments.workload);
  std::string text =
      Line(is_one_call ? ToString(arguments.workload) : "acquire", measurement.acquire);
  if (measurement.open.count > 0) {
    absl::StrAppend(&text, "  open     ", measurement.open.count, " at the end, the oldest for ",
                    FormatLatency(measurement.open.oldest / std::chrono::microseconds(1)), "\n");
  }
  if (arguments.rate > 0) text += Line("  backlog", measurement.start_delay);
  if (arguments.readers_percent > 0) {
    absl::StrAppend(&text, Line("  readers", measurement.read_acquire),
                    Line("  writers", measurement.write_acquire));
  }
  if (arguments.workload == Workload::kContended) text += Line("hand-over", measurement.hand_over);
  if (!is_one_call) text += Line("release", measurement.release);
  if (measurement.snapshot.has_value()) {
    const SnapshotMeasurement& snapshot = *measurement.snapshot;
    absl::StrAppendFormat(&text, "while all nodes took a snapshot of %d MiB, in %.1f s:\n",
                          snapshot.bytes / kMiB, snapshot.elapsed_s);
    absl::StrAppend(&text, Line("acquire", snapshot.acquire), Line("release", snapshot.release));
  }
  return text;
}

std::string Describe(const Growth& growth, int digits) {
  if (!growth.per_s.has_value()) return "unknown";
  const std::string rate = absl::StrFormat("%.*f/s", digits, *growth.per_s);
  return growth.per_cycle.has_value()
             ? absl::StrFormat("%.*f per cycle, %s", digits, *growth.per_cycle, rate)
             : rate;
}

std::string Costs(const Measurement& measurement) {
  const auto shown_cpu = [](const std::optional<double>& cpu_s) {
    return cpu_s.has_value() ? absl::StrFormat("%.4f s", *cpu_s) : std::string("unknown");
  };
  const ServerCost& server = measurement.server;
  std::string text = absl::StrCat(
      "commits: ", Describe(server.commits, 2),
      "\nbytes written by a node: ", Describe(server.written_bytes, 0),
      "\nCPU for 1,000 cycles: all nodes ", shown_cpu(server.cpu_s_per_1000), ", lockbench ",
      shown_cpu(measurement.ClientCpuPer1000()), "\nmemory of all nodes: ",
      server.rss_bytes.has_value() ? absl::StrCat(*server.rss_bytes / kMiB, " MiB") : "unknown",
      "\n");
  if (server.longest_turn_cpu_us.has_value()) {
    absl::StrAppend(&text, "longest loop iteration of a node since it started: ",
                    FormatLatency(static_cast<int64_t>(*server.longest_turn_cpu_us)), " of CPU, ",
                    FormatLatency(static_cast<int64_t>(*server.longest_turn_wall_us)), "\n");
  }
  if (measurement.client_lag >= kLagWorthTelling) {
    absl::StrAppendFormat(&text,
                          "lockbench itself was up to %.0f ms late, and the latencies include "
                          "that: give it more CPU or reduce the load\n",
                          InSeconds(measurement.client_lag) * 1'000);
  }
  return text;
}

std::string Describe(const NodeEvent& event) {
  const std::string node = absl::StrCat("node ", event.node_id.value());
  switch (event.kind) {
    case NodeEvent::Kind::kFirstLeader:
      return absl::StrCat(node, " leads in term ", event.term);
    case NodeEvent::Kind::kNewLeader:
      return absl::StrCat(node, " is the new leader in term ", event.term);
    case NodeEvent::Kind::kSilent:
      return node + " does not answer";
    case NodeEvent::Kind::kBack:
      return node + " answers again";
    case NodeEvent::Kind::kRestarted:
      return node + " answers again after a restart";
  }
  return "";
}

std::string GapsAndLeaders(const TimelineRecord& timeline) {
  std::string text = "longest gaps without a grant:\n";
  for (const Gap& gap : timeline.gaps) {
    absl::StrAppendFormat(&text, "  %9.1f ms from %.3f s%s\n", InSeconds(gap.length) * 1'000,
                          InSeconds(gap.from), gap.has_ended ? "" : " to the end");
  }
  std::string changes;
  for (const Interval& interval : timeline.intervals) {
    for (const auto& [at, event] : interval.events) {
      if (event.kind != NodeEvent::Kind::kNewLeader) continue;
      absl::StrAppendFormat(&changes, "\n  seen at %.1f s: %s", InSeconds(at), Describe(event));
    }
  }
  return absl::StrCat(text, "leader changes:", changes.empty() ? " none" : changes, "\n");
}

std::string Explain(Limit limit, const Arguments& arguments, const Measurement& measurement) {
  const double percent = 100 * BusiestNameLoad(arguments, measurement);
  const std::string release = FormatLatency(measurement.release.p50_us);
  switch (limit) {
    case Limit::kName:
      return absl::StrFormat(
          "one name is saturated: it would be busy %.0f%% of the time, with hand-overs of %s; %s"
          "shorten the holds, or spread the load over more names",
          percent, release,
          BusiestNameLoad(arguments, {}) >= 1 ? "no cluster can serve this, so " : "");
    case Limit::kQueues:
      return absl::StrFormat(
          "requests queued behind each other: the busiest name is busy at least %.0f%% of the "
          "time; "
          "shorten the holds, use more names, or measure for longer",
          percent);
    case Limit::kClients:
      return absl::StrCat("lockbench was the limit: all its ", arguments.in_flight,
                          " clients were busy; ",
                          arguments.in_flight < kInFlightMax ? "raise --in-flight" : "run several");
    case Limit::kLockbench:
      return "lockbench was the limit: it lacked CPU time; give it a core of its own, or run "
             "several";
    case Limit::kTtl:
      return absl::StrCat("the TTL was the limit: ", measurement.lost_sessions,
                          " sessions were not renewed within ",
                          FormatDurationMs(arguments.ttl.count()),
                          "; raise --ttl to four times the longest pause, or shorten the pause");
    case Limit::kPolicy:
      return "the policy denied requests; pass a --prefix that this principal may lock";
    default:
      return absl::StrCat("the cluster was the limit: it stalled or granted too slowly",
                          measurement.errors > 0 ? ", or requests failed" : "");
  }
}

}  // namespace

std::string FormatLatency(int64_t us) {
  if (us < 1'000) return absl::StrCat(us, " us");
  const bool is_ms = us < 999'500;
  const double value = static_cast<double>(us) / (is_ms ? 1e3 : 1e6);
  return absl::StrFormat("%.*f %s",
                         value < 9.995   ? 2
                         : value < 99.95 ? 1
                                         : 0,
                         value, is_ms ? "ms" : "s");
}

std::string ToText(const Arguments& arguments, const Measurement& measurement) {
  return absl::StrCat(Title(arguments, measurement), Counts(arguments, measurement),
                      LatencyLines(arguments, measurement), Costs(measurement),
                      arguments.timeline ? GapsAndLeaders(measurement.timeline) : "",
                      arguments.check ? CheckVerdict(arguments, measurement) : "");
}

std::string IntervalHeading() {
  return "  from s  cycles/s  errors     acquire p50       p99       max\n";
}

std::string ToText(const Interval& interval) {
  const auto shown = [&](int64_t us) {
    return interval.acquire.count > 0 ? FormatLatency(us) : std::string("-");
  };
  std::string text =
      absl::StrFormat("%8.2f %9.0f %7d %15s %9s %9s", InSeconds(interval.from),
                      static_cast<double>(interval.cycles) / InSeconds(interval.length),
                      interval.errors, shown(interval.acquire.p50_us),
                      shown(interval.acquire.p99_us), shown(interval.acquire.max_us));
  for (const TimedEvent& timed : interval.events) {
    absl::StrAppend(&text, &timed == interval.events.data() ? "  " : "; ", Describe(timed.event));
  }
  return text + '\n';
}

std::string RateVerdict(const Arguments& arguments, const Measurement& measurement) {
  const Limit limit = LimitOfRate(arguments, measurement);
  if (limit != Limit::kNone) {
    return absl::StrFormat(
        "the rate of %.10g/s was NOT kept: of %d requests, %d were granted and %d dropped\n  %s\n",
        arguments.rate, measurement.schedule.due, measurement.grants, measurement.schedule.dropped,
        Explain(limit, arguments, measurement));
  }
  const std::string load = absl::StrFormat("; the busiest name is busy about %.0f%% of the time",
                                           100 * BusiestNameLoad(arguments, measurement));
  return absl::StrFormat("the rate of %.10g/s was kept%s\n", arguments.rate,
                         Competes(arguments.workload) ? load : "");
}

std::string CheckVerdict(const Arguments& arguments, const Measurement& measurement) {
  const std::vector<std::string> failed = FailedChecks(arguments, measurement);
  if (!failed.empty()) return absl::StrCat("the check FAILED: ", absl::StrJoin(failed, "; "), "\n");
  return "the check passed\n";
}

}  // namespace lockd::lockbench
