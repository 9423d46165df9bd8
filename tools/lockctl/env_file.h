// Reads the file of --env-file into the environment of lockctl, which its job inherits.
//
// Threading: call it before any other thread starts.
#ifndef LOCKD_TOOLS_LOCKCTL_ENV_FILE_H_
#define LOCKD_TOOLS_LOCKCTL_ENV_FILE_H_

#include <string>

#include "absl/status/status.h"

namespace lockd::lockctl {

// Fails unless the file names endpoints, because the default address may lead to another cluster.
[[nodiscard]] absl::Status ApplyEnvFile(const std::string& path);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_ENV_FILE_H_
