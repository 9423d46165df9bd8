// What SIGHUP does: the configuration is read again, and what may change while the node runs is
// taken over.
//
// Threading: any.
#ifndef LOCKD_SERVER_CONFIG_RELOAD_H_
#define LOCKD_SERVER_CONFIG_RELOAD_H_

#include <string>
#include <vector>

#include "server/config/config.h"

namespace lockd {

// Of the settings that differ from `running`, those that only the next start takes over, as people
// read them: "heartbeat (50ms, then 100ms)".
[[nodiscard]] std::vector<std::string> NeedRestart(const std::vector<EffectiveSetting>& running,
                                                   const std::vector<EffectiveSetting>& again);

// Takes --log-level over from `again`, and says in the log what came of it. If `again` is no valid
// configuration, everything stays as it is.
void Reload(const std::vector<EffectiveSetting>& running, const ParsedCommandLine& again);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_RELOAD_H_
