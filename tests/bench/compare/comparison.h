// Runs a comparison: plans the measurements, makes them and writes the reports.
//
// Threading: the main thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_COMPARISON_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_COMPARISON_H_

#include "tools/lockbench/compare/command_line.h"

namespace lockd::compare {

// Returns the exit status.
[[nodiscard]] int RunComparison(Arguments arguments);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_COMPARISON_H_
