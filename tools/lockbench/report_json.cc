#include <chrono>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "tools/lockbench/report.h"
#include "tools/lockbench/verdict.h"

namespace lockd::lockbench {
namespace {

using Json = nlohmann::ordered_json;

// Rounds to `digits` decimal places.
double Rounded(double value, double digits) {
  const double scale = std::pow(10.0, digits);
  return std::round(value * scale) / scale;
}

double RoundedSeconds(std::chrono::nanoseconds time) {
  return Rounded(std::chrono::duration<double>(time).count(), 6);
}

Json ToJson(const LatencySummary& summary) {
  if (summary.count == 0) {
    return {
        {"p50", nullptr}, {"p90", nullptr}, {"p99", nullptr}, {"p999", nullptr}, {"max", nullptr}};
  }
  return {{"p50", summary.p50_us},
          {"p90", summary.p90_us},
          {"p99", summary.p99_us},
          {"p999", summary.p999_us},
          {"max", summary.max_us}};
}

Json ToJson(const SnapshotMeasurement& snapshot) {
  return {{"elapsed_s", Rounded(snapshot.elapsed_s, 3)},
          {"content_bytes", snapshot.bytes},
          {"acquire_us", ToJson(snapshot.acquire)},
          {"release_us", ToJson(snapshot.release)}};
}

Json NumberOrNull(const std::optional<uint64_t>& number) {
  return number.has_value() ? Json(*number) : Json(nullptr);
}

Json RoundedOrNull(const std::optional<double>& value) {
  return value.has_value() ? Json(Rounded(*value, 6)) : Json(nullptr);
}

const char* NameOf(NodeEvent::Kind kind) {
  switch (kind) {
    case NodeEvent::Kind::kFirstLeader:
      return "first_leader";
    case NodeEvent::Kind::kNewLeader:
      return "new_leader";
    case NodeEvent::Kind::kSilent:
      return "silent";
    case NodeEvent::Kind::kBack:
      return "back";
    case NodeEvent::Kind::kRestarted:
      return "restarted";
  }
  return "";
}

Json TimelineJson(const Arguments& arguments, const TimelineRecord& timeline) {
  Json intervals = Json::array();
  Json events = Json::array();
  uint64_t leader_changes = 0;
  for (const Interval& interval : timeline.intervals) {
    intervals.push_back({{"from_s", RoundedSeconds(interval.from)},
                         {"length_s", RoundedSeconds(interval.length)},
                         {"cycles", interval.cycles},
                         {"errors", interval.errors},
                         {"acquire_us", ToJson(interval.acquire)}});
    for (const auto& [at, event] : interval.events) {
      if (event.kind == NodeEvent::Kind::kNewLeader) ++leader_changes;
      events.push_back({{"at_s", RoundedSeconds(at)},
                        {"event", NameOf(event.kind)},
                        {"node_id", absl::StrCat(event.node_id.value())},
                        {"term", event.term > 0 ? Json(absl::StrCat(event.term)) : Json(nullptr)}});
    }
  }
  Json gaps = Json::array();
  for (const Gap& gap : timeline.gaps) {
    gaps.push_back({{"from_s", RoundedSeconds(gap.from)},
                    {"length_s", RoundedSeconds(gap.length)},
                    {"ended", gap.has_ended}});
  }
  return {{"interval_ms", arguments.interval.count()},
          {"leader_changes", leader_changes},
          {"gaps", gaps},
          {"events", events},
          {"intervals", intervals}};
}

Json OpenLoopJson(const Arguments& arguments, const Measurement& measurement) {
  const Limit limit = LimitOfRate(arguments, measurement);
  // Programs may read a whole rate as an integer.
  const bool is_whole = std::floor(arguments.rate) == arguments.rate;
  return {{"rate_per_s", is_whole ? Json(std::llround(arguments.rate)) : Json(arguments.rate)},
          {"arrivals", arguments.has_random_arrivals ? "random" : "even"},
          {"kept", limit == Limit::kNone},
          {"limit", limit == Limit::kNone ? Json(nullptr) : Json(NameOf(limit))},
          {"busiest_name_percent", Rounded(100 * BusiestNameLoad(arguments, measurement), 1)},
          {"due", measurement.schedule.due},
          {"granted", measurement.grants},
          {"dropped", measurement.schedule.dropped},
          {"unfinished", measurement.Unfinished()},
          {"backlog_max_ms", arguments.backlog.count()},
          {"backlog_us", ToJson(measurement.start_delay)}};
}

// Adds the keys that apply only to some runs, and are null in the others.
void AddDetails(const Arguments& arguments, const Measurement& measurement, Json& json) {
  const auto add_if = [&json](const char* key, bool is_known, const Json& value) {
    json[key] = is_known ? value : Json(nullptr);
  };
  const bool has_readers = arguments.readers_percent > 0;
  add_if("threads", arguments.threads > 0, arguments.threads);
  add_if("acquire", arguments.uses_acquire, true);
  add_if("api", !arguments.api.empty(), true);
  add_if("zipf", arguments.zipf > 0, arguments.zipf);
  add_if("first_error", !measurement.first_error.empty(), EscapeName(measurement.first_error));
  add_if("two_owners", Competes(arguments.workload) || measurement.two_owners > 0,
         measurement.two_owners);
  add_if("hand_over_us", arguments.workload == Workload::kContended, ToJson(measurement.hand_over));
  add_if("hand_overs", arguments.workload == Workload::kContended, measurement.hand_over.count);
  add_if("reads", has_readers, measurement.read_acquire.count);
  add_if("read_acquire_us", has_readers, ToJson(measurement.read_acquire));
  add_if("writes", has_readers, measurement.write_acquire.count);
  add_if("write_acquire_us", has_readers, ToJson(measurement.write_acquire));
  add_if("cached_grants", arguments.workload == Workload::kCached, measurement.cached_grants);
  add_if("open_loop", arguments.rate > 0, OpenLoopJson(arguments, measurement));
  add_if("timeline", arguments.timeline, TimelineJson(arguments, measurement.timeline));
  const std::vector<std::string> failed = FailedChecks(arguments, measurement);
  add_if("check", arguments.check, {{"passed", failed.empty()}, {"failures", failed}});
}

}  // namespace

Json ToJson(const Arguments& arguments, const Measurement& measurement) {
  const ServerCost& server = measurement.server;
  const std::optional<SnapshotMeasurement>& snapshot = measurement.snapshot;
  const double cycles_per_s = measurement.CyclesPerSecond();
  Json json = {{"target", "lockd"},
               {"workload", std::string(ToString(arguments.workload))},
               {"connections", arguments.connections},
               {"in_flight", arguments.in_flight},
               {"keys", arguments.keys},
               {"seconds", arguments.seconds},
               {"cycles_per_s", Rounded(cycles_per_s, cycles_per_s < 10 ? 3 : 1)},
               {"errors", measurement.errors},
               {"acquire_us", ToJson(measurement.acquire)},
               {"release_us",
                ToJson(IsOneCall(arguments.workload) ? LatencySummary{} : measurement.release)},
               {"server_cpu_s_per_1000", RoundedOrNull(server.cpu_s_per_1000)},
               {"commits_per_cycle", RoundedOrNull(server.commits.per_cycle)},
               {"commits_per_s", RoundedOrNull(server.commits.per_s)},
               {"written_bytes_per_cycle", RoundedOrNull(server.written_bytes.per_cycle)},
               {"written_bytes_per_s", RoundedOrNull(server.written_bytes.per_s)},
               {"server_rss_bytes", NumberOrNull(server.rss_bytes)},
               {"server_longest_turn_cpu_us", NumberOrNull(server.longest_turn_cpu_us)},
               {"server_longest_turn_wall_us", NumberOrNull(server.longest_turn_wall_us)},
               {"client_cpu_s_per_1000", RoundedOrNull(measurement.ClientCpuPer1000())},
               {"cycles", measurement.Cycles()},
               {"elapsed_s", Rounded(measurement.elapsed_s, 3)},
               {"held", arguments.held},
               {"snapshot", snapshot.has_value() ? ToJson(*snapshot) : Json(nullptr)},
               {"readers_percent", arguments.readers_percent},
               {"locks_per_request", arguments.locks_per_request},
               {"hold_ms", arguments.hold_min.count()},
               {"hold_max_ms", arguments.hold_max.count()},
               {"ttl_ms", arguments.ttl.count()},
               {"lost_locks", measurement.lost_locks},
               {"lost_sessions", measurement.lost_sessions},
               {"open_requests", measurement.open.count},
               {"available_at_end", measurement.final_read.ok()},
               {"client_longest_lag_us", measurement.client_lag / std::chrono::microseconds(1)}};
  AddDetails(arguments, measurement, json);
  return json;
}

}  // namespace lockd::lockbench
