// AuditLog writes one JSON object per line to a file or to standard output. Writing never blocks.
// If the buffer is full, lines are dropped, and a later line reports how many (see log_writer.h).
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_LOGGING_AUDIT_LOG_H_
#define LOCKD_SERVER_LOGGING_AUDIT_LOG_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "protocol/base/ids.h"
#include "server/logging/log.h"
#include "server/logging/log_writer.h"

namespace lockd {

class AuditLog {
 public:
  // Opens `path` for appending, or standard output if `path` is "-". A new file is readable only by
  // its owner. Returns FailedPrecondition if a later attempt may succeed.
  [[nodiscard]] static absl::StatusOr<std::unique_ptr<AuditLog>> Open(const std::string& path,
                                                                      NodeId node);
  // Returns the error that Open would return, without creating or opening the file.
  [[nodiscard]] static absl::Status Check(const std::string& path);
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Writes one line. The first field must be the event name.
  void Write(const LogFields& fields);
  // Reopens the file after log rotation. On failure, the old file stays in use.
  [[nodiscard]] absl::Status Reopen();
  // Reopens the file if its path has led elsewhere at this call and the previous one. The delay lets
  // logrotate create the new file first. Call it regularly, from one thread.
  [[nodiscard]] absl::Status FollowPath();
  // Waits briefly for buffered lines to be written. Call this before the process exits. Returns
  // false if the reader has stalled and lines remain.
  bool Flush();
  [[nodiscard]] uint64_t lines_dropped() const { return writer_->lines_lost(); }
  [[nodiscard]] bool is_failing() const { return writer_->is_failing(); }

 private:
  AuditLog(std::string path, NodeId node, int fd);

  const std::string path_;
  const NodeId node_;
  const int fd_;
  bool was_moved_ = false;   // at the last call of FollowPath
  LogWriter* const writer_;  // owned; leaked if its thread is blocked at destruction
};

}  // namespace lockd

#endif  // LOCKD_SERVER_LOGGING_AUDIT_LOG_H_
