// Checks whether a node could start. No function here changes a file or keeps a port, so they are
// safe to call beside a running node. Server::Check combines them for --check-config.
//
// Threading: main thread, before the loop runs.
#ifndef LOCKD_SERVER_START_CHECKS_H_
#define LOCKD_SERVER_START_CHECKS_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/config/config.h"

namespace lockd {

// Returns InvalidArgument if two listen addresses need the same port. Can block and fail as
// net::Resolve does.
[[nodiscard]] absl::Status CheckPortsDiffer(const Config& config);
// Returns the error that listening would return. If a process holds the data directory, ports that
// are in use are assumed to be its own, and a warning says so.
[[nodiscard]] absl::Status CheckPorts(const Config& config);
// Returns a setting that lets other machines reach the client, peer or API port, such as
// "--peer-listen 10.0.0.1:7421", or "" if the node is on loopback. Can block and fail as
// net::Resolve does.
[[nodiscard]] absl::StatusOr<std::string> FindNetworkSetting(const Config& config);
// Returns InvalidArgument if a node with such a setting would serve strangers, or would form a new
// cluster without being asked to.
[[nodiscard]] absl::Status CheckIsSafeOnNetwork(const Config& config, const std::string& setting);
// Checks that the data directory can be created or written, and that it belongs to this node. Reads
// only the head of the log.
[[nodiscard]] absl::Status CheckDataDirectory(const Config& config);
// Logs a warning if the log can grow until less than the disk reserve is free.
void WarnIfVolumeIsSmall(const Config& config);
// Checks that the audit log can be created or written, once the data directory exists.
[[nodiscard]] absl::Status CheckAuditFile(const Config& config);

}  // namespace lockd

#endif  // LOCKD_SERVER_START_CHECKS_H_
