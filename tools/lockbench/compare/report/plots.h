// Charts as SVG. The colours come from the style sheet of the page (page.cc).
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PLOTS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PLOTS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tools/lockbench/compare/report/charts.h"

namespace lockd::compare {

// Lines on logarithmic axes if there are more than two loads, else bars from zero. Both show the
// range of the rounds. A target's place in `targets` gives it the same colour in every plot.
[[nodiscard]] std::string Plot(const Chart& chart, const std::vector<std::string>& targets);

// For text and attributes of HTML and SVG.
[[nodiscard]] std::string Escaped(absl::string_view text);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PLOTS_H_
