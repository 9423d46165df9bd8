// TrackedFileSystem remembers the files that this process has opened and not removed, in order to
// notice if another process deletes or replaces one. Writes to a deleted file still succeed, so the
// loss would otherwise show only at the next start.
//
// Threading: any (locked). No lock is held during a system call.
#ifndef LOCKD_SERVER_MONITORS_TRACKED_FILE_SYSTEM_H_
#define LOCKD_SERVER_MONITORS_TRACKED_FILE_SYSTEM_H_

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "consensus/storage/posix_file_system.h"
#include "protocol/base/mutex.h"

namespace lockd {

class TrackedFileSystem : public storage::PosixFileSystem {
 public:
  using PosixFileSystem::PosixFileSystem;

  absl::StatusOr<std::unique_ptr<storage::File>> Open(const std::string& path,
                                                      OpenMode mode) override;
  // Only for files: the contents of a renamed directory would count as missing.
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Unlink(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<storage::FileLock>> LockFile(const std::string& path,
                                                              absl::string_view note) override;

  // Returns the paths that no longer lead to their files, sorted. Can block on the disk.
  [[nodiscard]] std::vector<std::string> FindMissing();

 private:
  struct Entry {
    ino_t inode = 0;
    uint64_t serial = 0;  // differs if the path was tracked anew, even if the inode was reused
  };

  void Track(const std::string& path);
  void Forget(const std::string& path);

  Mutex mutex_;
  std::map<std::string, Entry> files_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_serial_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_MONITORS_TRACKED_FILE_SYSTEM_H_
