// What a run has measured, as JSON and as text.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_REPORT_H_
#define LOCKD_TOOLS_LOCKBENCH_REPORT_H_

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "tools/lockbench/arguments.h"
#include "tools/lockbench/measure/measurement.h"

namespace lockd::lockbench {

// What could not be known, or is not part of the workload, is null.
[[nodiscard]] nlohmann::ordered_json ToJson(const Arguments& arguments,
                                            const Measurement& measurement);
// Without the intervals of a timeline: those are shown while it runs.
[[nodiscard]] std::string ToText(const Arguments& arguments, const Measurement& measurement);

// The table of a timeline.
[[nodiscard]] std::string IntervalHeading();
[[nodiscard]] std::string ToText(const Interval& interval);

// Returns a text such as "412 us", "1.23 ms" or "4.70 s".
[[nodiscard]] std::string FormatLatency(int64_t us);

// Open loop: says whether the rate was kept, and if not, what limited it.
[[nodiscard]] std::string RateVerdict(const Arguments& arguments, const Measurement& measurement);
// With --check: one line that says whether it has passed, and if not, why.
[[nodiscard]] std::string CheckVerdict(const Arguments& arguments, const Measurement& measurement);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_REPORT_H_
