// The tables of a comparison, and their form in Markdown.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_REPORT_TABLES_H_
#define LOCKD_TESTS_BENCH_COMPARE_REPORT_TABLES_H_

#include <optional>
#include <string>
#include <vector>

#include "tests/bench/compare/report/charts.h"
#include "tests/bench/compare/results.h"

namespace lockd::compare {

// The first row is the header.
using Table = std::vector<std::vector<std::string>>;

// "15 (10–20)", or a dash.
[[nodiscard]] std::string SpreadCell(const std::optional<Spread>& spread);

// Returns each ratio that was measured, in one column per build and driver.
[[nodiscard]] Table RatiosTable(const Results& results);
// Returns the median and range over the rounds for each target and load. If there are several lockd
// builds, each build after the first gets an extra row with its ratio to the first.
[[nodiscard]] Table ChartTable(const Results& results, const Chart& chart);

// Returns sentences that give the date, the machine and the method.
[[nodiscard]] std::string Caption(const Results& results);

[[nodiscard]] std::string ToMarkdown(const Table& table);
// Renders the table of each chart. The ratios come last, so that they stay visible in a terminal.
[[nodiscard]] std::string ToMarkdown(const Results& results);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_REPORT_TABLES_H_
