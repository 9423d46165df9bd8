#include "tools/lockctl/lock/command_environment.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/environment.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {

std::vector<std::pair<std::string, std::string>> CommandEnvironment(const LockArguments& lock,
                                                                    const Hold& hold) {
  const std::vector<std::string> names = EscapedNames(lock.claims);
  const std::string& first = lock.claims.front().name;
  const bool fits_in_variable = first.find('\0') == std::string::npos;
  std::vector<std::pair<std::string, std::string>> variables = {
      {kEnvLock, names.front()},
      {kEnvLockText, fits_in_variable ? first : ""},
      {kEnvLocks, absl::StrJoin(names, "\n")},
      {kEnvToken, absl::StrCat(hold.lock.token())},
      {kEnvFenceFloor, absl::StrCat(hold.lock.fence_floor())},
      {kEnvActor, ShowHolds(HoldsAround(), hold.lock.id())},
      {kEnvPrevious, std::string(ToString(hold.lock.previous()))},
      {kEnvSession, absl::StrCat(hold.session.id())}};
  if (lock.period.has_value()) variables.emplace_back(kEnvPeriod, EscapeName(lock.period->key));
  return variables;
}

}  // namespace lockd::lockctl
