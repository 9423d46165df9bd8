// Results: what a comparison has measured so far. Their JSON form is also the state from which an
// interrupted comparison goes on.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_RESULTS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_RESULTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "tools/lockbench/compare/plan.h"

namespace lockd::compare {

// By name, with the unit last: "acquire_p50_us".
using Figures = std::map<std::string, double>;

// Where a series of measurements was taken, one in each round.
struct Point {
  std::string workload;
  uint64_t load = 0;
  std::string target;

  friend bool operator==(const Point&, const Point&) = default;
};

struct Measurement {
  Point point;
  uint64_t round = 0;
  Figures figures;

  friend bool operator==(const Measurement&, const Measurement&) = default;
};

// Everything that must stay the same for measurements to be comparable: flags, programs, machine.
using Conditions = std::map<std::string, std::string>;

struct Results {
  std::string command{};
  std::string date{};  // of the beginning
  Conditions conditions{};
  std::vector<Measurement> measurements{};

  friend bool operator==(const Results&, const Results&) = default;
};

[[nodiscard]] Point PointOf(const Step& step);

// ---- Going on

// The conditions that flags set.
[[nodiscard]] Conditions ConditionsOf(const Settings& settings);
// FailedPrecondition names the first difference.
[[nodiscard]] absl::Status CheckSame(const Conditions& before, const Conditions& now);
[[nodiscard]] std::vector<Step> StepsLeft(std::vector<Step> plan, const Results& results);

// ---- Over the rounds

struct Spread {
  double median = 0;
  double min = 0;
  double max = 0;
};

// Nothing if the figure was never measured there.
[[nodiscard]] std::optional<Spread> SpreadOf(const Results& results, const Point& point,
                                             const std::string& figure);
// The figure as a multiple of another target's in the same round, so that a slow minute of the
// machine cancels out. Rounds that lack one of the two do not count.
[[nodiscard]] std::optional<Spread> RatioOf(const Results& results, const Point& point,
                                            const std::string& figure, const std::string& against);

// ---- Files

[[nodiscard]] std::string ToJson(const Results& results);
[[nodiscard]] absl::StatusOr<Results> ResultsFromJson(absl::string_view text);
// A line for each figure of each measurement.
[[nodiscard]] std::string ToCsv(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_RESULTS_H_
