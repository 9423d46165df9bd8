// Names and prunes the backups of `lockctl snapshot save --keep N DIR`.
//
// Threading: pure value (the calls go to the file system).
#ifndef LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_ROTATION_H_
#define LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_ROTATION_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "consensus/storage/file_system.h"

namespace lockd::lockctl {

// Returns a name such as "lockd-20261221T130422.417Z.snapshot". These names sort by time.
[[nodiscard]] std::string BackupName(absl::Time now);

// Removes backups from `directory` until `keep` remain, including the file named `newest`. Backups
// with the lowest log index are removed first, because the index, unlike the time in the name, does
// not depend on a clock. `newest` may come from a node that is behind, so backups with a higher
// index are always kept, even if more than `keep` then remain.
//
// Only complete backups of the same cluster with a name from BackupName are counted or removed.
absl::Status RemoveOldBackups(storage::FileSystem* file_system, const std::string& directory,
                              const std::string& newest, uint64_t keep);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_ROTATION_H_
