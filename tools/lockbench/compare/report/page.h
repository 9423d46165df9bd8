// A comparison as one HTML page, light and dark. It has no script and loads nothing.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PAGE_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PAGE_H_

#include <string>

#include "tools/lockbench/compare/results.h"

namespace lockd::compare {

[[nodiscard]] std::string ToHtml(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_PAGE_H_
