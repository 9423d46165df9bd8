// A directory of backups of which the newest stay: `lockctl snapshot save --keep N DIR`.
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

// "lockd-20261221T130422.417Z.snapshot": names sort by time.
[[nodiscard]] std::string BackupName(absl::Time now);

// Removes backups until `keep` are left, `newest` among them, which is a name in `directory`. Those
// of the earliest log entries go first: unlike the time in a name, entries do not depend on a
// clock. Those of later entries than `newest` stay, and may be more than `keep`: a node that is
// behind can give a backup, too.
//
// Only whole backups with such a name and of the same cluster count. All other files stay.
absl::Status RemoveOldBackups(storage::FileSystem* file_system, const std::string& directory,
                              const std::string& newest, uint64_t keep);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_ROTATION_H_
