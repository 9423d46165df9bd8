#include "server/config/reload.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/check.h"
#include "server/logging/log.h"

namespace lockd {

std::vector<std::string> NeedRestart(const std::vector<EffectiveSetting>& running,
                                     const std::vector<EffectiveSetting>& again) {
  LOCKD_CHECK(running.size() == again.size(), "settings have come or gone");
  std::vector<std::string> changed;
  for (size_t i = 0; i < running.size(); ++i) {
    if (running[i].value == again[i].value || running[i].name == "log-level") continue;
    changed.push_back(
        absl::StrCat(running[i].name, " (", running[i].value, " -> ", again[i].value, ")"));
  }
  return changed;
}

void Reload(const std::vector<EffectiveSetting>& running, const ParsedCommandLine& again) {
  if (!again.run) {
    LogError(absl::StrCat("SIGHUP received: the configuration is not valid, so nothing changes: ",
                          again.text));
    return;
  }
  for (const std::string& warning : again.warnings) LogWarning(warning);
  SetLogLevel(again.config.log_level);
  LogInfo(absl::StrCat("SIGHUP received: the log level is ", again.config.log_level));
  const std::vector<std::string> changed = NeedRestart(running, again.settings);
  if (!changed.empty()) {
    LogWarning(absl::StrCat("these changed settings take effect only after a restart: ",
                            absl::StrJoin(changed, ", ")));
  }
}

}  // namespace lockd
