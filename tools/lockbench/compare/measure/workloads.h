// Measure: runs one step of a comparison, from starting its servers to removing their data.
//
// Threading: the main thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_WORKLOADS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_WORKLOADS_H_

#include <filesystem>

#include "absl/status/statusor.h"
#include "tools/lockbench/compare/plan.h"
#include "tools/lockbench/compare/results.h"

namespace lockd::compare {

[[nodiscard]] absl::StatusOr<Figures> Measure(const Step& step, const Settings& settings,
                                              const std::filesystem::path& out);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_WORKLOADS_H_
