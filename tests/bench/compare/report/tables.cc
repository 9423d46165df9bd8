#include "tests/bench/compare/report/tables.h"

#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "tests/bench/compare/ratios.h"

namespace lockd::compare {
namespace {

constexpr char kNothing[] = "–";

std::string RatioCell(const Results& results, const Ratio& ratio, const Step& step,
                      const Build& first_build) {
  const std::optional<Step> baseline = BaselineOf(step, ratio.against, first_build);
  if (!baseline.has_value()) return kNothing;
  const auto spread = RatioOf(results, PointOf(step), ratio.figure, PointOf(*baseline));
  return spread.has_value() ? FormatNumber(spread->median) : kNothing;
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

std::string SpreadCell(const std::optional<Spread>& spread) {
  if (!spread.has_value()) return kNothing;
  if (spread->min == spread->max) return FormatNumber(spread->median);
  return absl::StrFormat("%s (%s–%s)", FormatNumber(spread->median), FormatNumber(spread->min),
                         FormatNumber(spread->max));
}

Table RatiosTable(const Results& results) {
  std::vector<std::string> targets = TargetsOf(results);
  std::erase_if(targets, [](const auto& target) { return !absl::StartsWith(target, "lockd"); });
  Table table = {{"figure"}};
  table[0].insert(table[0].end(), targets.begin(), targets.end());
  for (const Ratio& ratio : AllRatios()) {
    for (const uint64_t load : ratio.loads) {
      std::vector<std::string> row = {
          absl::StrReplaceAll(ratio.title, {{"$", FormatNumber(static_cast<double>(load))}})};
      for (const std::string& target : targets) {
        const Step step{ratio.workload, load, TargetNamed(target), 0, ratio.profile};
        const Build first_build = TargetNamed(targets.front()).build;
        row.push_back(RatioCell(results, ratio, step, first_build));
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
      table.back().push_back(SpreadCell(RatioOf(results, chart.PointAt(load, target), chart.figure,
                                                chart.PointAt(load, first_build))));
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
  std::string heading;
  for (const Chart& chart : ChartsOf(results)) {
    if (std::exchange(heading, chart.Heading()) != chart.Heading()) {
      absl::StrAppend(&text, "## ", heading, "\n\n", chart.about, "\n\n");
    }
    absl::StrAppend(&text, ToMarkdown(ChartTable(results, chart)), "\n");
  }
  const Table ratios = RatiosTable(results);
  if (ratios.size() > 1) absl::StrAppend(&text, "## Ratios\n\n", ToMarkdown(ratios), "\n");
  return absl::StrCat(text, Caption(results), "\n\n    ", results.command, "\n");
}

}  // namespace lockd::compare
