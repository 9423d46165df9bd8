// Results: the measurements of a comparison so far. An interrupted comparison resumes from their
// JSON form.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_RESULTS_H_
#define LOCKD_TESTS_BENCH_COMPARE_RESULTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "tests/bench/compare/plan.h"

namespace lockd::compare {

// Keyed by a name that ends in the unit, such as "acquire_p50_us".
using Figures = std::map<std::string, double>;

// Identifies a series of measurements, one per round.
struct Point {
  std::string workload;
  uint64_t load = 0;
  std::string target;
  std::string profile = "none";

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
  std::string date{};  // when the comparison started
  Conditions conditions{};
  std::vector<Measurement> measurements{};

  friend bool operator==(const Results&, const Results&) = default;
};

[[nodiscard]] Point PointOf(const Step& step);

// ---- Resuming

// Returns the conditions that come from flags.
[[nodiscard]] Conditions ConditionsOf(const Settings& settings);
// Returns OK, or FailedPrecondition with the first difference.
[[nodiscard]] absl::Status CheckSame(const Conditions& before, const Conditions& now);
[[nodiscard]] std::vector<Step> StepsLeft(std::vector<Step> plan, const Results& results);

// ---- Statistics over the rounds

struct Spread {
  double median = 0;
  double min = 0;
  double max = 0;
};

// Returns nullopt if the figure was never measured at this point.
[[nodiscard]] std::optional<Spread> SpreadOf(const Results& results, const Point& point,
                                             const std::string& figure);
// Returns the spread of the ratio between the figure at `point` and that at `against`.
// Each ratio compares values of the same round, so that temporary slowness of the machine cancels
// out. Skips rounds that lack either value, and returns nullopt if no round is left.
[[nodiscard]] std::optional<Spread> RatioOf(const Results& results, const Point& point,
                                            const std::string& figure, const Point& against);

// ---- Files

[[nodiscard]] std::string ToJson(const Results& results);
[[nodiscard]] absl::StatusOr<Results> ResultsFromJson(absl::string_view text);
// Returns one line for each figure of each measurement.
[[nodiscard]] std::string ToCsv(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_RESULTS_H_
