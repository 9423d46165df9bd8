#include "tools/lockctl/lock/command_environment.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {

std::vector<std::pair<std::string, std::string>> CommandEnvironment(
    const std::vector<Claim>& claims, const Hold& hold) {
  const std::vector<std::string> names = EscapedNames(claims);
  return {{"LOCKD_LOCK", names.front()},
          {"LOCKD_LOCKS", absl::StrJoin(names, "\n")},
          {"LOCKD_TOKEN", absl::StrCat(hold.lock.token())},
          {"LOCKD_FENCE_FLOOR", absl::StrCat(hold.lock.fence_floor())},
          {"LOCKD_ACTOR", ShowHolds(HoldsAround(), hold.lock.id())},
          {"LOCKD_PREVIOUS", std::string(ToString(hold.lock.previous()))},
          {"LOCKD_SESSION", absl::StrCat(hold.session.id())}};
}

}  // namespace lockd::lockctl
