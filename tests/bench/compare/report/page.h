// Renders a comparison as one self-contained HTML page without scripts, in light and dark themes.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_REPORT_PAGE_H_
#define LOCKD_TESTS_BENCH_COMPARE_REPORT_PAGE_H_

#include <string>

#include "tests/bench/compare/results.h"

namespace lockd::compare {

[[nodiscard]] std::string ToHtml(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_REPORT_PAGE_H_
