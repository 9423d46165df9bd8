// The ratios between measurements that summarize a report.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_RATIOS_H_
#define LOCKD_TESTS_BENCH_COMPARE_RATIOS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/bench/compare/plan.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

// The measurement by which a ratio's figure is divided.
enum class Against : uint8_t {
  kCeiling,
  kRedis,
  kValkey,         // with as many nodes as the target
  kAsynchronous,   // the same target and load in the workload pipelined
  kRawDriver,      // the same build without the client library
  kFirstBuild,     // the same driver with the first --lockd
  kHealthyLeader,  // the same target under the profile zero-delay
  kIdleClient,     // the same target and profile with one request in flight
};

struct Ratio {
  const char* title;  // $ stands for the load
  Profile profile;
  Workload workload;
  const char* figure;
  Against against;
  std::vector<uint64_t> loads;
};

// Returns the ratios that --goals measures.
[[nodiscard]] std::vector<Ratio> MainRatios();
// Returns the main ratios, followed by those that only a longer comparison measures.
[[nodiscard]] std::vector<Ratio> AllRatios();

// Returns the step that `step` is compared with, or nullopt if there is none for its target.
[[nodiscard]] std::optional<Step> BaselineOf(Step step, Against against, const Build& first_build);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_RATIOS_H_
