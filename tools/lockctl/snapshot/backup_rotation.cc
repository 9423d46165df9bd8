#include "tools/lockctl/snapshot/backup_rotation.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/storage/snapshot/snapshot_file_reader.h"

namespace lockd::lockctl {
namespace {

using storage::FileSystem;
using storage::SnapshotOutline;

constexpr char kNameFormat[] = "lockd-%E4Y%m%dT%H%M%E3SZ.snapshot";

bool IsBackupName(const std::string& name) {
  absl::Time time;
  std::string ignored;
  return absl::ParseTime(kNameFormat, name, absl::UTCTimeZone(), &time, &ignored) &&
         BackupName(time) == name;
}

// Returns nullopt if the file is unreadable or is not a complete snapshot.
std::optional<storage::SnapshotHead> ReadHead(FileSystem* file_system, const std::string& path) {
  const auto file = file_system->Open(path, FileSystem::OpenMode::kRead);
  if (!file.ok()) return std::nullopt;
  const absl::StatusOr<SnapshotOutline> outline = storage::ReadSnapshotOutline(file->get());
  if (!outline.ok() || outline->state != SnapshotOutline::State::kReadable) return std::nullopt;
  return outline->head;
}

}  // namespace

std::string BackupName(absl::Time now) {
  return absl::FormatTime(kNameFormat, now, absl::UTCTimeZone());
}

absl::Status RemoveOldBackups(FileSystem* file_system, const std::string& directory,
                              const std::string& newest, uint64_t keep) {
  const auto newest_head = ReadHead(file_system, storage::JoinPath(directory, newest));
  if (!newest_head) return absl::DataLossError(newest + " cannot be read any more");
  const absl::StatusOr<std::vector<std::string>> names = file_system->List(directory);
  if (!names.ok()) return names.status();

  std::vector<std::pair<raft::Index, std::string>> older;
  uint64_t count = 1;  // Counts `newest`.
  for (const std::string& name : *names) {
    if (name == newest || !IsBackupName(name)) continue;
    const auto head = ReadHead(file_system, storage::JoinPath(directory, name));
    if (!head || head->identity.cluster_id != newest_head->identity.cluster_id) continue;
    ++count;
    if (head->base.index <= newest_head->base.index) older.emplace_back(head->base.index, name);
  }
  std::sort(older.begin(), older.end());
  for (size_t i = 0; i < older.size() && count > keep; ++i, --count) {
    absl::Status removed = file_system->Unlink(storage::JoinPath(directory, older[i].second));
    // Another lockctl may clean up here too.
    if (!removed.ok() && !absl::IsNotFound(removed)) return removed;
  }
  return absl::OkStatus();
}

}  // namespace lockd::lockctl
