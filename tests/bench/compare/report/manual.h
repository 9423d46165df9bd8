// Renders the results of --figures for the manual. tests/bench/figures.py puts them into its pages.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_REPORT_MANUAL_H_
#define LOCKD_TESTS_BENCH_COMPARE_REPORT_MANUAL_H_

#include <map>
#include <string>

#include "tests/bench/compare/results.h"

namespace lockd::compare {

// Returns the SVG file "chart", and blocks of Markdown under the names that the pages use for them.
[[nodiscard]] std::map<std::string, std::string> ManualParts(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_REPORT_MANUAL_H_
