#include "server/monitors/tracked_file_system.h"

#include <sys/stat.h>

#include <cerrno>

namespace lockd {

absl::StatusOr<std::unique_ptr<storage::File>> TrackedFileSystem::Open(const std::string& path,
                                                                       OpenMode mode) {
  auto file = PosixFileSystem::Open(path, mode);
  if (file.ok()) Track(path);
  return file;
}

absl::Status TrackedFileSystem::Rename(const std::string& from, const std::string& to) {
  Forget(from);
  Forget(to);
  absl::Status status = PosixFileSystem::Rename(from, to);
  Track(to);
  return status;
}

absl::Status TrackedFileSystem::Unlink(const std::string& path) {
  Forget(path);
  return PosixFileSystem::Unlink(path);
}

absl::StatusOr<std::unique_ptr<storage::FileLock>> TrackedFileSystem::LockFile(
    const std::string& path, absl::string_view note) {
  auto lock = PosixFileSystem::LockFile(path, note);
  if (lock.ok()) Track(path);
  return lock;
}

std::vector<std::string> TrackedFileSystem::FindMissing() {
  std::map<std::string, Entry> files;
  {
    const MutexLock lock(&mutex_);
    files = files_;
  }
  std::vector<std::string> missing;
  for (const auto& [path, entry] : files) {
    struct stat info {};
    const bool is_missing = stat(path.c_str(), &info) == 0
                                ? info.st_ino != entry.inode
                                : errno == ENOENT || errno == ENOTDIR || errno == ESTALE;
    if (!is_missing) continue;
    // This process may have removed the file meanwhile.
    const MutexLock lock(&mutex_);
    const auto current = files_.find(path);
    if (current != files_.end() && current->second.serial == entry.serial) missing.push_back(path);
  }
  return missing;
}

void TrackedFileSystem::Track(const std::string& path) {
  struct stat info {};
  if (stat(path.c_str(), &info) != 0) return;
  const MutexLock lock(&mutex_);
  files_.try_emplace(path, Entry{.inode = info.st_ino, .serial = ++last_serial_});
}

void TrackedFileSystem::Forget(const std::string& path) {
  const MutexLock lock(&mutex_);
  files_.erase(path);
}

}  // namespace lockd
