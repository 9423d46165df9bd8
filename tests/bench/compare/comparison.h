// Runs a comparison: plans the measurements, makes them and writes the reports.
//
// Threading: the main thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_COMPARISON_H_
#define LOCKD_TESTS_BENCH_COMPARE_COMPARISON_H_

#include "tests/bench/compare/command_line.h"

namespace lockd::compare {

// Returns the exit status.
[[nodiscard]] int RunComparison(Arguments arguments);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_COMPARISON_H_
