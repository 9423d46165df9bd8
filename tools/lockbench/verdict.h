// Judges a measurement: whether the rate was kept, what limited it, and whether --check passes.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_VERDICT_H_
#define LOCKD_TOOLS_LOCKBENCH_VERDICT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "tools/lockbench/arguments.h"
#include "tools/lockbench/measure/measurement.h"

namespace lockd::lockbench {

// What kept an open loop from its rate.
enum class Limit : uint8_t {
  kNone,       // The rate was kept.
  kCluster,    // It stalled, was too slow, or refused requests.
  kName,       // One name is requested more often than it can pass on.
  kQueues,     // Requests waited for each other, although no single name is saturated.
  kClients,    // lockbench had too few logical clients.
  kLockbench,  // lockbench had too little CPU time.
  kTtl,        // Sessions were not renewed within their TTL.
  kPolicy,     // It denied requests.
};
[[nodiscard]] const char* NameOf(Limit limit);
[[nodiscard]] Limit LimitOfRate(const Arguments& arguments, const Measurement& measurement);

// Returns the share of the time for which the rate occupies the most requested name, with its holds
// and hand-overs. From 1, its queue grows without limit. Returns 0 if the clients share no names.
[[nodiscard]] double BusiestNameLoad(const Arguments& arguments, const Measurement& measurement);

// Returns why --check fails. The result is empty if it passes, or was not requested.
[[nodiscard]] std::vector<std::string> FailedChecks(const Arguments& arguments,
                                                    const Measurement& measurement);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_VERDICT_H_
