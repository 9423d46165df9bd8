#include "tests/bench/compare/report/manual.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "tests/bench/compare/report/charts.h"
#include "tests/bench/compare/report/plots.h"
#include "tests/bench/compare/report/tables.h"

namespace lockd::compare {
namespace {

constexpr char kCycles[] = "cycles_per_s";
// It is a block of the page, so that the page describes the run whose figures it shows.
constexpr char kCallers[] =
    "Each thread has its own connection. lockd's threads have a session each, in one "
    "`BlockingClient`.\n"
    "PostgreSQL's advisory locks are **not durable**: they write nothing, and a restart or "
    "failover loses them.\n";

size_t NodesIn(const Chart& chart, const std::string& target) {
  return chart.workload == ToString(Workload::kRestart) ? 1 : NodesOf(TargetNamed(target).kind);
}

// "Valkey, 3 nodes"
std::string LabelOf(const Chart& chart, const std::string& target) {
  const Kind kind = TargetNamed(target).kind;
  if (kind == Kind::kPostgres) return "PostgreSQL, not durable";
  std::string service = IsLockd(kind) ? "lockd" : target;
  if (IsRedisLike(kind)) service = kind == Kind::kRedis ? "Redis" : "Valkey";
  if (kind == Kind::kZooKeeper) service = "ZooKeeper";
  return service + (NodesIn(chart, target) == 1 ? ", 1 node" : ", 3 nodes");
}

// Puts clusters before single nodes, and replaces the targets by their labels.
Chart Labelled(Chart chart) {
  std::stable_partition(chart.series.begin(), chart.series.end(),
                        [&](const Series& series) { return NodesIn(chart, series.target) > 1; });
  for (Series& series : chart.series) series.target = LabelOf(chart, series.target);
  return chart;
}

Series RatioSeries(const Results& results, const Chart& chart, const std::string& target,
                   Point against, std::string label) {
  Series series{std::move(label)};
  for (const uint64_t load : chart.loads) {
    against.load = load;
    series.values.push_back(RatioOf(results, chart.PointAt(load, target), chart.figure, against));
  }
  return series;
}

// Divides lockd's figures by those of each other service, except for one node against a cluster.
Chart AgainstPeers(const Results& results, const Chart& chart) {
  Chart ratios = chart;
  ratios.series.clear();
  for (const Series& ours : chart.series) {
    if (!IsLockd(TargetNamed(ours.target).kind)) continue;
    for (const Series& peer : chart.series) {
      if (IsLockd(TargetNamed(peer.target).kind)) continue;
      if (NodesIn(chart, peer.target) > NodesIn(chart, ours.target)) continue;
      ratios.series.push_back(RatioSeries(
          results, chart, ours.target, chart.PointAt(0, peer.target),
          absl::StrCat(LabelOf(chart, ours.target), " / ", LabelOf(chart, peer.target))));
    }
  }
  return ratios;
}

// Adds a row for each pair of services where lockd wins at some load, or else where it loses.
void AddRatios(const Chart& ratios, const std::string& what, bool are_wins, Table& table) {
  const bool is_more_better = absl::EndsWith(ratios.figure, "_per_s");
  for (const Series& series : ratios.series) {
    std::vector<std::string> cells;
    for (size_t i = 0; i < ratios.loads.size(); ++i) {
      const std::optional<Spread>& ratio = series.values[i];
      if (!ratio.has_value()) continue;
      if (are_wins != (is_more_better ? ratio->median >= 1 : ratio->median <= 1)) continue;
      cells.push_back(
          absl::StrCat(FormatNumber(ratio->median), " with ", FormatLoad(ratios, ratios.loads[i])));
    }
    if (!cells.empty()) table.push_back({what, series.target, absl::StrJoin(cells, ", ")});
  }
}

Table ApiTable(const Results& results) {
  Table table = {{"ratio of the rates, 16 in flight", "asynchronous, 1 connection",
                  "asynchronous, 8 connections"}};
  for (const auto& [blocking, label] : {std::pair("shared-session", "`Acquire` and `Release`"),
                                        std::pair("lockable", "`Lockable`")}) {
    table.push_back({label});
    for (const char* asynchronous : {"pipelined", "uncontended"}) {
      table.back().push_back(SpreadCell(
          RatioOf(results, {blocking, 16, "lockd"}, kCycles, {asynchronous, 16, "lockd"})));
    }
  }
  return table;
}

std::string Headline(const Results& results) {
  const auto ratio = [&](uint64_t threads) {
    const std::optional<Spread> spread =
        RatioOf(results, {"threads", threads, "lockd"}, kCycles, {"threads", threads, "etcd"});
    return spread.has_value() ? absl::StrFormat("%.1f", spread->median) : "?";
  };
  return absl::StrCat(
      "The chart shows lock-and-release cycles per second, with every write synced. On three "
      "nodes, lockd completes\n",
      ratio(1), " times as many as etcd with one thread, ", ratio(16),
      " times with 16 threads, and ", ratio(256), " times with 256.\n",
      "PostgreSQL's advisory locks are not durable: they write nothing, and a restart or failover "
      "loses them.\n");
}

std::string Method(Results results) {
  std::erase_if(results.measurements, [](const Measurement& measurement) {
    return !measurement.figures.contains(kCycles);
  });
  return absl::StrCat(Caption(results), "\nA measurement lasts ", results.conditions["--seconds"],
                      " s, after a warm-up of ", results.conditions["--warmup"], ".\n");
}

}  // namespace

std::map<std::string, std::string> ManualParts(const Results& results) {
  const struct {
    const char* part;
    const char* workload;
    const char* figure;
    const char* load_unit;
    const char* what;  // in the tables of wins and losses
  } shown[] = {
      {"threads", "threads", kCycles, "threads", "blocking rate"},
      {"latency", "threads", "acquire_p99_us", "threads", "blocking p99"},
      {"shared-session", "shared-session", kCycles, "threads", "rate of one session"},
      {"command", "command", "command_p50_us", "caller", "time of a command"},
      {"lockable", "lockable", kCycles, "threads", "rate of Lockable"},
      {"asynchronous", "uncontended", kCycles, "in flight", "asynchronous rate"},
      {"hand-over", "contended", "hand_over_p50_us", "waiters", "hand-over time"},
      {"python", "python", kCycles, "threads", "Python rate"},
      {"memory", "restart", "memory_per_lock_bytes", "locks", "memory"},
      {"restart", "restart", "first_lock_ms", "locks", "restart time"},
      {"renewal", "renewal", "server_cpu_percent", "sessions", "CPU for renewals"},
  };
  std::map<std::string, std::string> parts = {
      {"method", Method(results)},
      {"callers", kCallers},
      {"headline", Headline(results)},
      {"api", ToMarkdown(ApiTable(results))},
      {"chart", PlotFile(Labelled(ChartOf(results, "threads", kCycles, "threads")),
                         "Lock-and-release cycles per second, with blocking calls and a connection "
                         "for each thread")}};
  Table losses = {{"figure", "services", "ratio"}};
  Table wins = losses;
  for (const auto& [part, workload, figure, load_unit, what] : shown) {
    const Chart chart = ChartOf(results, workload, figure, load_unit);
    const Chart ratios = AgainstPeers(results, chart);
    parts[part] = ToMarkdown(ChartTable(results, Labelled(chart)));
    AddRatios(ratios, what, /*are_wins=*/true, wins);
    AddRatios(ratios, what, /*are_wins=*/false, losses);
  }
  parts["wins"] = ToMarkdown(wins);
  parts["losses"] = losses.size() > 1 ? ToMarkdown(losses) : "This run had no such result.\n";
  return parts;
}

}  // namespace lockd::compare
