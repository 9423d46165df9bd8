// Chart: one figure of one workload and profile, for all targets and loads. Tables and plots both
// render charts.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_REPORT_CHARTS_H_
#define LOCKD_TESTS_BENCH_COMPARE_REPORT_CHARTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/bench/compare/profiles.h"
#include "tests/bench/compare/results.h"

namespace lockd::compare {

struct Series {
  std::string target;
  std::vector<std::optional<Spread>> values{};  // one for each load
};

struct Chart {
  std::string workload;
  std::string figure;
  std::string about;      // the workload, in a sentence
  std::string title;      // the figure with its unit
  std::string load_unit;  // "in flight"
  std::vector<uint64_t> loads{};
  std::vector<Series> series{};
  Profile profile = Profile::kNone;

  // "contended", "contended, slow-disks"
  [[nodiscard]] std::string Heading() const;
  [[nodiscard]] Point PointAt(uint64_t load, const std::string& target) const;
};

// Returns one chart, without a profile or a description.
[[nodiscard]] Chart ChartOf(const Results& results, const std::string& workload,
                            const std::string& figure, const std::string& load_unit);
// Returns the charts that have measurements, grouped by heading.
[[nodiscard]] std::vector<Chart> ChartsOf(const Results& results);

// Returns the measured targets, ordered by kind. Several builds of one kind appear in the order in
// which they were first measured.
[[nodiscard]] std::vector<std::string> TargetsOf(const Results& results);
// The inverse of Target::Name, for a name that TargetsOf has returned.
[[nodiscard]] Target TargetNamed(const std::string& name);

// Formats with three significant digits, or as a whole number: "0.0625", "17.5", "315,814".
[[nodiscard]] std::string FormatNumber(double value);
// "1,024 in flight"
[[nodiscard]] std::string FormatLoad(const Chart& chart, uint64_t load);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_REPORT_CHARTS_H_
