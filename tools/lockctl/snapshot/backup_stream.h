// Writes a backup to stdout, so that it can pass through a pipe.
//
// The whole backup is kept in memory, beside the state that its verification builds anyway. A
// failed download therefore writes nothing and can be repeated, and a slow reader of the pipe does
// not make the node keep its snapshot.
#ifndef LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_STREAM_H_
#define LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_STREAM_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/storage/snapshot/snapshot_file_writer.h"
#include "server/recovery/snapshot_file.h"

namespace lockd::lockctl {

// Used like BackupFile, but Keep() writes the backup to stdout.
class StdoutBackup {
 public:
  // Returns an error if stdout is no place for a backup.
  static absl::Status CheckStdout();

  explicit StdoutBackup(const storage::SnapshotHead& head);

  absl::Status Add(absl::string_view content) { return writer_.Add(content); }
  absl::StatusOr<LoadedSnapshot> Verify(NewerContent newer);
  absl::Status Keep();

 private:
  std::string bytes_;
  storage::SnapshotFileWriter writer_;  // writes to `bytes_`
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_SNAPSHOT_BACKUP_STREAM_H_
