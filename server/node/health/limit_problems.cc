#include "server/node/health/limit_problems.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"

namespace lockd::node {

std::vector<LimitUsage> SharedLimitsOf(const state::LockDatabase& database) {
  const state::Settings& settings = database.settings();
  const state::SessionTable& sessions = database.sessions();
  return {
      {"sessions_max", sessions.live_count(), settings.sessions_max},
      {"locks_max", database.lock_count(), settings.locks_max},
      {"waiters_max", database.waiter_count() + sessions.outcome_count(), settings.waiters_max},
      {"value_bytes", database.locks().value_bytes(), state::kValuesBytesMax, kValueBytesMax},
  };
}

void FindLimitProblems(const std::vector<LimitUsage>& limits, Problems* problems) {
  std::string reached;
  std::string near;
  for (const LimitUsage& usage : limits) {
    const bool is_reached = usage.used + usage.request_max > usage.limit;
    if (!is_reached && !IsNearLimit(usage.used, usage.limit)) continue;
    std::string& list = is_reached ? reached : near;
    absl::StrAppend(&list, list.empty() ? "" : ", ", usage.name, " (", usage.used, " of ",
                    usage.limit, ")");
  }
  problems->Set("limit_reached",
                reached.empty() ? "" : "the cluster refuses requests above its limit: " + reached);
  problems->Set("limit_near", near.empty() ? "" : "the cluster is close to its limit: " + near);
}

}  // namespace lockd::node
