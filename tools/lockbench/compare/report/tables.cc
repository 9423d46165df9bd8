#include "tools/lockbench/compare/report/tables.h"

#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"

namespace lockd::compare {
namespace {

constexpr char kNothing[] = "–";

enum class Bound : uint8_t { kAtLeast, kAtMost };

struct Goal {
  const char* title;  // $ stands for the load
  Workload workload;
  const char* figure;
  const char* against;  // the baseline target; empty for an absolute limit
  Bound bound;
  std::vector<std::pair<uint64_t, double>> limits;  // by load
};

std::vector<Goal> Goals() {
  using enum Workload;
  using enum Bound;
  // clang-format off
  return {
      {"rate against the ceiling, $ in flight", kUncontended, "cycles_per_s", "ceiling",
       kAtLeast, {{1, 0.85}, {8, 0.9}, {64, 0.85}, {256, 0.75}, {1'024, 0.65}}},
      {"rate against Redis, $ in flight", kUncontended, "cycles_per_s", "redis",
       kAtLeast, {{64, 1.0}, {256, 1.2}, {1'024, 1.3}}},
      {"server CPU against the ceiling, $ in flight", kUncontended, "server_cpu_per_1000_ms",
       "ceiling", kAtMost, {{1, 1.4}, {64, 1.6}, {1'024, 3}}},
      {"hand-over p50 against the ceiling, $ waiters", kContended, "hand_over_p50_us", "ceiling",
       kAtMost, {{16, 1.2}, {64, 1.2}}},
      {"rate against the ceiling, $ connections", kConnections, "cycles_per_s", "ceiling",
       kAtLeast, {{256, 0.85}}},
      {"keep-alives a second, 10,000 sessions, $ in flight", kKeepAlive, "keep_alives_per_s", "",
       kAtLeast, {{256, 100'000}, {4'096, 400'000}}},
      {"$ sessions renewed every TTL/3, all nodes, % of a core", kRenewal, "server_cpu_percent", "",
       kAtMost, {{100'000, 5}}},
      {"kill -9 of the leader to the first lock, $ sessions, ms", kKill, "first_lock_ms", "",
       kAtMost, {{100'000, 150}}},
      {"frozen leader to the first lock, ms", kFreeze, "first_lock_ms", "",
       kAtMost, {{0, 900}}},
      {"restart with $ locks, ms", kRestart, "first_lock_ms", "",
       kAtMost, {{1'000'000, 1'000}}},
      {"memory for each of $ held locks, bytes", kRestart, "memory_per_lock_bytes", "",
       kAtMost, {{1'000'000, 305}}},
      {"longest loop iteration with $ locks, µs of CPU", kTurns, "longest_turn_cpu_us", "",
       kAtMost, {{1'000'000, 5'000}}},
  };
  // clang-format on
}

std::string GoalCell(const Results& results, const Goal& goal, const Point& point, double limit) {
  const std::optional<Spread> spread = *goal.against == '\0'
                                           ? SpreadOf(results, point, goal.figure)
                                           : RatioOf(results, point, goal.figure, goal.against);
  if (!spread.has_value()) return kNothing;
  const bool is_met =
      goal.bound == Bound::kAtLeast ? spread->median >= limit : spread->median <= limit;
  return absl::StrCat(FormatNumber(spread->median), is_met ? "" : " (missed)");
}

std::string SpreadCell(const std::optional<Spread>& spread) {
  if (!spread.has_value()) return kNothing;
  if (spread->min == spread->max) return FormatNumber(spread->median);
  return absl::StrFormat("%s (%s–%s)", FormatNumber(spread->median), FormatNumber(spread->min),
                         FormatNumber(spread->max));
}

// "5 rounds"; "2 to 3 rounds" while measurements are missing.
std::string RoundsMade(const Results& results) {
  std::set<int64_t> counts;
  for (const Measurement& measurement : results.measurements) {
    counts.insert(absl::c_count_if(results.measurements, [&](const Measurement& other) {
      return other.point == measurement.point;
    }));
  }
  if (counts.empty()) return "no rounds";
  return absl::StrCat(counts.size() > 1 ? absl::StrCat(*counts.begin(), " to ") : "",
                      *counts.rbegin(), *counts.rbegin() == 1 ? " round" : " rounds");
}

std::string KindOf(const std::string& target) {
  return target.substr(0, target.find('@'));
}

}  // namespace

Table GoalsTable(const Results& results) {
  std::vector<std::string> targets = TargetsOf(results);
  std::erase_if(targets, [](const auto& target) { return !absl::StartsWith(target, "lockd"); });
  Table table = {{"figure", "goal"}};
  table[0].insert(table[0].end(), targets.begin(), targets.end());
  for (const Goal& goal : Goals()) {
    for (const auto& [load, limit] : goal.limits) {
      std::vector<std::string> row = {
          absl::StrReplaceAll(goal.title, {{"$", FormatNumber(static_cast<double>(load))}}),
          absl::StrCat(goal.bound == Bound::kAtLeast ? "≥ " : "≤ ", FormatNumber(limit))};
      for (const std::string& target : targets) {
        const Point point{std::string(ToString(goal.workload)), load, target};
        row.push_back(GoalCell(results, goal, point, limit));
      }
      if (absl::c_count(row, kNothing) < std::ssize(targets)) table.push_back(std::move(row));
    }
  }
  return table;
}

Table ChartTable(const Results& results, const Chart& chart) {
  Table table = {{chart.title}};
  for (const uint64_t load : chart.loads) table[0].push_back(FormatLoad(chart, load));
  std::string first_build;
  for (const auto& [target, values] : chart.series) {
    table.push_back({target});
    for (const std::optional<Spread>& value : values) table.back().push_back(SpreadCell(value));
    if (KindOf(target) != KindOf(first_build)) {
      first_build = target;
      continue;
    }
    table.push_back({absl::StrCat(target, " / ", first_build)});
    for (const uint64_t load : chart.loads) {
      table.back().push_back(
          SpreadCell(RatioOf(results, {chart.workload, load, target}, chart.figure, first_build)));
    }
  }
  return table;
}

std::string Caption(const Results& results) {
  const auto machine = results.conditions.find("machine");
  return absl::StrCat("Measured on ", results.date, " with ",
                      machine == results.conditions.end() ? "an unknown machine" : machine->second,
                      ". Medians of ", RoundsMade(results),
                      ". Servers and driver share the machine.");
}

std::string ToMarkdown(const Table& table) {
  std::string text;
  for (const std::vector<std::string>& row : table) {
    for (const std::string& cell : row) {
      absl::StrAppend(&text, "| ", absl::StrReplaceAll(cell, {{"|", "\\|"}}), " ");
    }
    text += "|\n";
    if (&row != &table.front()) continue;
    for (size_t i = 0; i < row.size(); ++i) text += "| --- ";
    text += "|\n";
  }
  return text;
}

std::string ToMarkdown(const Results& results) {
  std::string text;
  std::string workload;
  for (const Chart& chart : ChartsOf(results)) {
    if (std::exchange(workload, chart.workload) != chart.workload) {
      absl::StrAppend(&text, "## ", chart.workload, "\n\n", chart.about, "\n\n");
    }
    absl::StrAppend(&text, ToMarkdown(ChartTable(results, chart)), "\n");
  }
  const Table goals = GoalsTable(results);
  if (goals.size() > 1) absl::StrAppend(&text, "## Goals\n\n", ToMarkdown(goals), "\n");
  return absl::StrCat(text, Caption(results), "\n\n    ", results.command, "\n");
}

}  // namespace lockd::compare
