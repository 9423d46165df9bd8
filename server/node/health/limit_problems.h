// Reports the limits of the cluster that are reached or nearly reached.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_LIMIT_PROBLEMS_H_
#define LOCKD_SERVER_NODE_HEALTH_LIMIT_PROBLEMS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/node/health/problems.h"
#include "server/state/lock_database.h"

namespace lockd::node {

struct LimitUsage {
  absl::string_view name;  // as in a refusal, such as "locks_max"
  uint64_t used = 0;
  uint64_t limit = 0;
  uint64_t request_max = 1;  // The limit counts as reached if less than this is left.
};

// Returns the usage of each limit that all clients share, counted as apply counts it.
[[nodiscard]] std::vector<LimitUsage> SharedLimitsOf(const state::LockDatabase& database);
// Sets or clears `limit_reached` and `limit_near`.
void FindLimitProblems(const std::vector<LimitUsage>& limits, Problems* problems);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_LIMIT_PROBLEMS_H_
