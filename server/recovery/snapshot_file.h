// LoadSnapshotFile: a snapshot as one file of any name (a backup), read, verified and loaded.
//
// Threading: any; the caller's thread reads the file and builds the state, which takes as long as
// both are large.
#ifndef LOCKD_SERVER_RECOVERY_SNAPSHOT_FILE_H_
#define LOCKD_SERVER_RECOVERY_SNAPSHOT_FILE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/raft/types.h"
#include "consensus/storage/file_system.h"
#include "consensus/storage/snapshot/snapshot_file_format.h"
#include "server/state/lock_database.h"

namespace lockd {

struct LoadedSnapshot {
  storage::SnapshotHead head;
  raft::SnapshotId id;
  // Its digest is the one in the file. Null only with NewerContent::kChecksumOnly.
  std::unique_ptr<state::LockDatabase> database;
};

// What to do with content whose version or feature level this build does not know.
enum class NewerContent : uint8_t { kRefused, kChecksumOnly };

// Everything is checked: the head, each block, the footer, the file's length, each record, and the
// digest of the state that they make. Whose snapshot it is, is not: any node's of any cluster will
// do. `hash_key` is the database's.
//
// Errors name the path, and the offset where there is one. Damage is DataLoss
// (storage::Failure::kDamaged); what cannot be opened, or was written by a newer version, is
// FailedPrecondition (kUnusable); NotFound: there is no such file.
[[nodiscard]] absl::StatusOr<LoadedSnapshot> LoadSnapshotFile(
    storage::FileSystem* file_system, const std::string& path, const state::HashKey& hash_key = {},
    NewerContent newer = NewerContent::kRefused);
// The same for an open file. `path` only names it in errors.
[[nodiscard]] absl::StatusOr<LoadedSnapshot> LoadSnapshot(
    storage::File* file, const std::string& path, const state::HashKey& hash_key = {},
    NewerContent newer = NewerContent::kRefused);

// Reads and verifies the backup at `path`, which may be a pipe, or "-" for stdin. Returns NotFound
// if there is no such file, and InvalidArgument for a terminal.
absl::StatusOr<LoadedSnapshot> ReadBackup(const std::string& path);

// Returns an error if `lockd restore` cannot create a cluster from this snapshot.
[[nodiscard]] absl::Status CheckIsBackup(const LoadedSnapshot& snapshot, const std::string& path);

}  // namespace lockd

#endif  // LOCKD_SERVER_RECOVERY_SNAPSHOT_FILE_H_
