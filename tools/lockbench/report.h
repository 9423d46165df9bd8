// What a run has measured, as JSON and as text.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_REPORT_H_
#define LOCKD_TOOLS_LOCKBENCH_REPORT_H_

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

// Open loop: one line that says whether the rate was kept, and if not, what to try.
[[nodiscard]] std::string RateVerdict(const Arguments& arguments, const Measurement& measurement);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_REPORT_H_
