#include "tools/lockctl/lock/holds_around.h"

#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "protocol/base/environment.h"
#include "protocol/limits.h"

namespace lockd::lockctl {

std::vector<HoldId> HoldsAround() {
  const char* const variable = std::getenv(kEnvActor);
  std::vector<HoldId> holds;
  if (variable == nullptr) return holds;
  for (const absl::string_view each : absl::StrSplit(variable, ',')) {
    const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(each, ':');
    HoldId hold;
    if (absl::SimpleAtoi(parts.first, &hold.session_id) &&
        absl::SimpleAtoi(parts.second, &hold.acquire_id)) {
      holds.push_back(hold);
    }
  }
  if (holds.size() > kWaitedForByMax) holds.erase(holds.begin(), holds.end() - kWaitedForByMax);
  return holds;
}

std::set<SessionId> SessionsAround() {
  std::set<SessionId> sessions;
  for (const HoldId& hold : HoldsAround()) sessions.insert(SessionId(hold.session_id));
  return sessions;
}

std::string ShowHolds(std::vector<HoldId> around, HoldId own) {
  around.push_back(own);
  return absl::StrJoin(around, ",", [](std::string* out, const HoldId& hold) {
    absl::StrAppend(out, hold.session_id, ":", hold.acquire_id);
  });
}

}  // namespace lockd::lockctl
