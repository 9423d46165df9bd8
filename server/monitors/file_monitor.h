// FileMonitor checks once a second that the files which this process writes still exist: those of the
// data directory, the audit log, and standard error. It has its own thread, because the checks can
// block on a disk.
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_MONITORS_FILE_MONITOR_H_
#define LOCKD_SERVER_MONITORS_FILE_MONITOR_H_

#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "protocol/base/mutex.h"
#include "server/logging/audit_log.h"
#include "server/monitors/tracked_file_system.h"
#include "server/node/health/problems.h"

namespace lockd {

class FileMonitor {
 public:
  // Both arguments must outlive this object. `audit` may be null.
  FileMonitor(TrackedFileSystem* files, AuditLog* audit);
  ~FileMonitor();
  FileMonitor(const FileMonitor&) = delete;
  FileMonitor& operator=(const FileMonitor&) = delete;

  // Sets or clears `files_missing`, `audit_failing` and `log_deleted`.
  void SetProblems(Problems* problems);

 private:
  struct Findings {
    std::string files;
    std::string audit;
    std::string log;
  };

  void Run();
  [[nodiscard]] Findings Check() const;

  TrackedFileSystem* const files_;
  AuditLog* const audit_;
  // A parent process may pass a temporary file that never had a name.
  const bool was_log_named_;

  Mutex mutex_;
  CondVar wake_;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;
  Findings findings_ ABSL_GUARDED_BY(mutex_);

  std::thread thread_;  // declared last, because it uses all other members
};

}  // namespace lockd

#endif  // LOCKD_SERVER_MONITORS_FILE_MONITOR_H_
