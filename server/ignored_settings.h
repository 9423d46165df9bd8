// Warns about settings that form a new cluster, if the node's cluster already exists and differs.
//
// Threading: any (no state).
#ifndef LOCKD_SERVER_IGNORED_SETTINGS_H_
#define LOCKD_SERVER_IGNORED_SETTINGS_H_

#include "server/config/config.h"
#include "server/origin_file.h"
#include "server/state/types.h"

namespace lockd {

// Logs a warning for each initial limit that is set to another value than the cluster's.
void WarnOfIgnoredLimits(const state::Settings& configured, const state::Settings& in_force);

// Logs a warning if a new directory would found a cluster alone, with the id of an added member.
void WarnIfFoundingAlone(const Origin& origin);

// Logs what a start in the used data directory would ignore or refuse. Changes no file, so the node
// may be running. Reads the log only if --peers or --join does not fit the initial members.
void WarnOfIgnoredSettings(const Config& config);

}  // namespace lockd

#endif  // LOCKD_SERVER_IGNORED_SETTINGS_H_
