#include "tests/bench/compare/report/charts.h"

#include <cmath>
#include <map>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"

namespace lockd::compare {
namespace {

struct WorkloadText {
  Workload workload;
  const char* load_unit;
  const char* about;
  std::vector<const char*> figures;  // shown in reports; JSON and CSV have more
};

std::vector<WorkloadText> WorkloadTexts() {
  static constexpr char kCpu[] = "server_cpu_per_1000_ms";
  return {
      {Workload::kUncontended,
       "in flight",
       "Each client takes a new lock and releases it, on 8 connections in all.",
       {"cycles_per_s", kCpu, "acquire_p50_us", "acquire_p99_us"}},
      {Workload::kPipelined,
       "in flight",
       "Each client takes a new lock and releases it, on one connection for all.",
       {"cycles_per_s", kCpu}},
      {Workload::kLockable,
       "threads",
       "Each thread locks and unlocks a new Lockable, which does not wait for the release.",
       {"cycles_per_s", kCpu}},
      {Workload::kSharedSession,
       "threads",
       "Each thread takes a new lock and releases it, in one session for all, and waits for both "
       "replies.",
       {"cycles_per_s", kCpu}},
      {Workload::kThreads,
       "threads",
       "Each thread takes a new lock and releases it, on its own connection, and waits for both "
       "replies.",
       {"cycles_per_s", kCpu, "acquire_p50_us", "acquire_p99_us"}},
      {Workload::kConnections,
       "connections",
       "Each client takes a new lock and releases it, on its own connection.",
       {"cycles_per_s", kCpu}},
      {Workload::kContended,
       "waiters",
       "All clients wait for one lock, and release it at once.",
       {"hand_over_p50_us", "hand_overs_per_s"}},
      {Workload::kRate,
       "cycles a second",
       "Cycles on new locks start at a fixed rate, and latency counts from when each was due.",
       {"acquire_p50_us", "acquire_p99_us", "cycles_per_s"}},
      {Workload::kCommand,
       "caller",
       "A new process of lockctl or etcdctl runs true under a lock.",
       {"command_p50_us", "command_p99_us"}},
      {Workload::kKeepAlive,
       "in flight",
       "10,000 sessions are renewed as fast as possible.",
       {"keep_alives_per_s", kCpu}},
      {Workload::kRenewal,
       "sessions",
       "Each session is renewed three times in its TTL of 10 s.",
       {"server_cpu_percent", "keep_alive_p50_us"}},
      {Workload::kKill, "idle sessions", "The leader is killed under load.", {"first_lock_ms"}},
      {Workload::kFreeze, "idle sessions", "The leader is frozen under load.", {"first_lock_ms"}},
      {Workload::kRestart,
       "locks",
       "A single node that holds many locks is killed and started.",
       {"first_lock_ms", "memory_per_lock_bytes"}},
      {Workload::kTurns,
       "locks",
       "Three nodes hold many locks, serve 1,024 requests in flight, and take a snapshot.",
       {"longest_turn_cpu_us", "memory_per_lock_bytes"}},
  };
}

std::string TitleOf(const std::string& figure) {
  const std::map<std::string, std::string> titles = {
      {"cycles_per_s", "cycles a second"},
      {"hand_overs_per_s", "hand-overs a second"},
      {"keep_alives_per_s", "keep-alives a second"},
      {"acquire_p50_us", "acquire p50, µs"},
      {"acquire_p99_us", "acquire p99, µs"},
      {"hand_over_p50_us", "hand-over p50, µs"},
      {"command_p50_us", "one command p50, µs"},
      {"command_p99_us", "one command p99, µs"},
      {"keep_alive_p50_us", "keep-alive p50, µs"},
      {"server_cpu_per_1000_ms", "CPU of all nodes per 1,000 operations, ms"},
      {"server_cpu_percent", "CPU of all nodes, % of a core"},
      {"leader_sync_delay_us", "mean delay added to the leader's syncs, µs"},
      {"round_trip_delay_us", "mean delay added to a round trip, µs"},
      {"first_lock_ms", "time to the first lock, ms"},
      {"memory_per_lock_bytes", "memory for a lock on one node, bytes"},
      {"longest_turn_cpu_us", "longest loop iteration, µs of CPU"},
  };
  return titles.at(figure);
}

void AddSeries(const Results& results, Chart& chart) {
  std::set<uint64_t> loads;
  for (const Measurement& measurement : results.measurements) {
    const Point& point = measurement.point;
    if (point == chart.PointAt(point.load, point.target)) loads.insert(point.load);
  }
  chart.loads.assign(loads.begin(), loads.end());
  for (const std::string& target : TargetsOf(results)) {
    Series series{target};
    for (const uint64_t load : loads) {
      series.values.push_back(SpreadOf(results, chart.PointAt(load, target), chart.figure));
    }
    if (absl::c_any_of(series.values, [](const auto& value) { return value.has_value(); })) {
      chart.series.push_back(std::move(series));
    }
  }
}

}  // namespace

std::string Chart::Heading() const {
  return profile == Profile::kNone ? workload : absl::StrCat(workload, ", ", ToString(profile));
}

Point Chart::PointAt(uint64_t load, const std::string& target) const {
  return {workload, load, target, std::string(ToString(profile))};
}

Chart ChartOf(const Results& results, const std::string& workload, const std::string& figure,
              const std::string& load_unit) {
  Chart chart{workload, figure, "", TitleOf(figure), load_unit};
  AddSeries(results, chart);
  return chart;
}

std::vector<Chart> ChartsOf(const Results& results) {
  std::vector<Chart> charts;
  for (size_t i = 0; i < kProfileNames.size(); ++i) {
    const auto profile = static_cast<Profile>(i);
    for (WorkloadText& text : WorkloadTexts()) {
      std::string about = text.about;
      if (profile != Profile::kNone) absl::StrAppend(&about, " ", DelaysOf(profile).about);
      text.figures.insert(text.figures.end(), {"leader_sync_delay_us", "round_trip_delay_us"});
      for (const char* figure : text.figures) {
        Chart chart{std::string(ToString(text.workload)), figure, about, TitleOf(figure),
                    text.load_unit};
        chart.profile = profile;
        AddSeries(results, chart);
        if (!chart.series.empty()) charts.push_back(std::move(chart));
      }
    }
  }
  return charts;
}

std::vector<std::string> TargetsOf(const Results& results) {
  std::vector<std::string> targets;
  for (const absl::string_view kind : kKindNames) {
    for (const Measurement& measurement : results.measurements) {
      const std::string& target = measurement.point.target;
      if (target.substr(0, target.find('@')) == kind && !absl::c_linear_search(targets, target)) {
        targets.push_back(target);
      }
    }
  }
  return targets;
}

Target TargetNamed(const std::string& name) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(name, absl::MaxSplits('@', 1));
  const auto kind = static_cast<Kind>(absl::c_find(kKindNames, parts.first) - kKindNames.begin());
  return {kind, {.name = parts.second}};
}

std::string FormatNumber(double value) {
  if (std::abs(value) < 99.95) return absl::StrFormat("%.3g", value);
  std::string digits = absl::StrFormat("%.0f", std::abs(value));
  for (size_t at = digits.size(); at > 3; at -= 3) digits.insert(at - 3, 1, ',');
  return absl::StrCat(value < 0 ? "-" : "", digits);
}

std::string FormatLoad(const Chart& chart, uint64_t load) {
  if (load == 1 && chart.load_unit == "threads") return "1 thread";
  return absl::StrCat(FormatNumber(static_cast<double>(load)), " ", chart.load_unit);
}

}  // namespace lockd::compare
