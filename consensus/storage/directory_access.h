// Checks the ownership and permissions of a data directory on the real file system.
//
// The log and the snapshots contain session secrets, and a user who can replace these files
// controls every lock. lockd therefore creates files that only its own user can access, and refuses
// to start in a world-writable data directory. Other risks only cause warnings, because container
// volumes are often group-writable or owned by another user although nothing else uses them.
//
// Threading: any (it has no state).
#ifndef LOCKD_CONSENSUS_STORAGE_DIRECTORY_ACCESS_H_
#define LOCKD_CONSENSUS_STORAGE_DIRECTORY_ACCESS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace lockd::storage {

// Returns kUnusable if the data directory itself is world-writable. Otherwise returns OK, even if
// the directory does not exist or cannot be examined.
[[nodiscard]] absl::Status CheckAccess(const std::string& data_directory);
// Returns one warning, with advice, for each lesser risk: a subdirectory that is world-writable or
// a symbolic link, or a directory whose owner is neither lockd's user nor root. Paths that are
// missing or cannot be examined are skipped.
[[nodiscard]] std::vector<std::string> AccessRisks(const std::string& data_directory);

}  // namespace lockd::storage

#endif  // LOCKD_CONSENSUS_STORAGE_DIRECTORY_ACCESS_H_
