// The tables of a comparison, and their form in Markdown.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_TABLES_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_TABLES_H_

#include <string>
#include <vector>

#include "tools/lockbench/compare/report/charts.h"
#include "tools/lockbench/compare/results.h"

namespace lockd::compare {

// The first row is the head.
using Table = std::vector<std::vector<std::string>>;

// lockd's goals, with a column for each build and driver. Only the goals that were measured.
[[nodiscard]] Table GoalsTable(const Results& results);
// Medians, and the range of the rounds. Further builds of lockd also as a multiple of the first.
[[nodiscard]] Table ChartTable(const Results& results, const Chart& chart);

// Date, machine and method, in sentences.
[[nodiscard]] std::string Caption(const Results& results);

[[nodiscard]] std::string ToMarkdown(const Table& table);
// The table of each chart. The goals come last, where a terminal leaves them in view.
[[nodiscard]] std::string ToMarkdown(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_REPORT_TABLES_H_
