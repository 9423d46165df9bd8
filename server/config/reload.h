// Handles SIGHUP: applies those settings of a reloaded configuration that can change while the node
// runs.
//
// Threading: any.
#ifndef LOCKD_SERVER_CONFIG_RELOAD_H_
#define LOCKD_SERVER_CONFIG_RELOAD_H_

#include <string>
#include <vector>

#include "server/config/config.h"

namespace lockd {

// Returns the settings that differ between `running` and `again` and that take effect only after a
// restart. Each entry is human-readable: "heartbeat (50ms -> 100ms)".
[[nodiscard]] std::vector<std::string> NeedRestart(const std::vector<EffectiveSetting>& running,
                                                   const std::vector<EffectiveSetting>& again);

// Applies the log level of `again`, and logs the result. If `again` is not a valid configuration,
// logs an error and changes nothing.
void Reload(const std::vector<EffectiveSetting>& running, const ParsedCommandLine& again);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_RELOAD_H_
