#include "tests/bench/compare/results.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace lockd::compare {
namespace {

std::map<uint64_t, double> ByRound(const Results& results, const Point& point,
                                   const std::string& figure) {
  std::map<uint64_t, double> values;
  for (const Measurement& measurement : results.measurements) {
    if (measurement.point == point && measurement.figures.contains(figure)) {
      values[measurement.round] = measurement.figures.at(figure);
    }
  }
  return values;
}

std::optional<Spread> Summarize(std::vector<double> values) {
  if (values.empty()) return std::nullopt;
  std::sort(values.begin(), values.end());
  const double median = (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
  return Spread{median, values.front(), values.back()};
}

// RFC 4180.
std::string CsvField(const std::string& text) {
  if (text.find_first_of(",\"\r\n") == std::string::npos) return text;
  return absl::StrCat("\"", absl::StrReplaceAll(text, {{"\"", "\"\""}}), "\"");
}

}  // namespace

Point PointOf(const Step& step) {
  return {std::string(ToString(step.workload)), step.load, step.target.Name(),
          std::string(ToString(step.profile))};
}

Conditions ConditionsOf(const Settings& settings) {
  const auto by_name = [](std::string* to, auto it) { absl::StrAppend(to, ToString(it)); };
  return {{"--targets", absl::StrJoin(settings.kinds, ",", by_name)},
          {"--workloads", absl::StrJoin(settings.workloads, ",", by_name)},
          {"--in-flight", absl::StrJoin(settings.in_flight, ",")},
          {"--threads", absl::StrJoin(settings.threads, ",")},
          {"--figures", settings.is_figures_run ? "given" : "absent"},
          {"--profiles", absl::StrJoin(settings.profiles, ",", by_name)},
          {"--goals", settings.is_short_run ? "given" : "absent"},
          {"--warmup", absl::StrCat(settings.warm_up.count(), "ms")},
          {"--seconds", absl::StrCat(static_cast<double>(settings.measured.count()) / 1e3)},
          {"--rounds", absl::StrCat(settings.rounds)},
          {"--sessions", absl::StrCat(settings.sessions)},
          {"--locks", absl::StrCat(settings.locks)}};
}

absl::Status CheckSame(const Conditions& before, const Conditions& now) {
  Conditions all = before;
  all.insert(now.begin(), now.end());
  for (const auto& [name, unused] : all) {
    const std::string was = before.contains(name) ? before.at(name) : "absent";
    const std::string is = now.contains(name) ? now.at(name) : "absent";
    if (was != is) {
      return absl::FailedPreconditionError(absl::StrCat(name, " was ", was, " and is now ", is));
    }
  }
  return absl::OkStatus();
}

std::vector<Step> StepsLeft(std::vector<Step> plan, const Results& results) {
  std::erase_if(plan, [&](const Step& step) {
    const Point point = PointOf(step);
    return absl::c_any_of(results.measurements, [&](const Measurement& measurement) {
      return measurement.round == step.round && measurement.point == point;
    });
  });
  return plan;
}

std::optional<Spread> SpreadOf(const Results& results, const Point& point,
                               const std::string& figure) {
  std::vector<double> values;
  for (const auto& [round, value] : ByRound(results, point, figure)) values.push_back(value);
  return Summarize(std::move(values));
}

std::optional<Spread> RatioOf(const Results& results, const Point& point, const std::string& figure,
                              const Point& against) {
  std::map<uint64_t, double> theirs = ByRound(results, against, figure);
  std::vector<double> ratios;
  for (const auto& [round, value] : ByRound(results, point, figure)) {
    if (theirs[round] > 0) ratios.push_back(value / theirs[round]);
  }
  return Summarize(std::move(ratios));
}

std::string ToJson(const Results& results) {
  nlohmann::json measurements = nlohmann::json::array();
  for (const auto& [point, round, figures] : results.measurements) {
    measurements.push_back({{"workload", point.workload},
                            {"load", point.load},
                            {"target", point.target},
                            {"profile", point.profile},
                            {"round", round},
                            {"figures", figures}});
  }
  const nlohmann::json all = {{"command", results.command},
                              {"date", results.date},
                              {"conditions", results.conditions},
                              {"measurements", measurements}};
  // A path in the command need not be UTF-8.
  return all.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

absl::StatusOr<Results> ResultsFromJson(absl::string_view text) {
  try {
    const nlohmann::json all = nlohmann::json::parse(text);
    Results results;
    all.at("command").get_to(results.command);
    all.at("date").get_to(results.date);
    all.at("conditions").get_to(results.conditions);
    for (const nlohmann::json& one : all.at("measurements")) {
      Measurement& measurement = results.measurements.emplace_back();
      one.at("workload").get_to(measurement.point.workload);
      one.at("load").get_to(measurement.point.load);
      one.at("target").get_to(measurement.point.target);
      measurement.point.profile = one.value("profile", "none");
      one.at("round").get_to(measurement.round);
      one.at("figures").get_to(measurement.figures);
    }
    return results;
  } catch (const nlohmann::json::exception& error) {
    return absl::DataLossError(error.what());
  }
}

std::string ToCsv(const Results& results) {
  std::string csv = "workload,load,target,round,figure,value,profile\n";
  for (const auto& [point, round, figures] : results.measurements) {
    for (const auto& [figure, value] : figures) {
      absl::StrAppendFormat(&csv, "%s,%d,%s,%d,%s,%.8g,%s\n", CsvField(point.workload), point.load,
                            CsvField(point.target), round, CsvField(figure), value,
                            CsvField(point.profile));
    }
  }
  return csv;
}

}  // namespace lockd::compare
