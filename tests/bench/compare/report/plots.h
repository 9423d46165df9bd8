// Charts as SVG. Plot takes its colours from the style sheet of the page (page.cc).
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_REPORT_PLOTS_H_
#define LOCKD_TESTS_BENCH_COMPARE_REPORT_PLOTS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/bench/compare/report/charts.h"

namespace lockd::compare {

// Draws lines on logarithmic axes if there are more than two loads, and otherwise bars from zero.
// Both show the range over the rounds. A target's index in `targets` selects its colour.
[[nodiscard]] std::string Plot(const Chart& chart, const std::vector<std::string>& targets);

// Returns a complete SVG file with a panel of bars for each load, in which lockd stands out.
[[nodiscard]] std::string PlotFile(const Chart& chart, absl::string_view heading);

// Escapes text for HTML and SVG content and attributes.
[[nodiscard]] std::string Escaped(absl::string_view text);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_REPORT_PLOTS_H_
