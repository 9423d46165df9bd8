// AuditLog: one JSON object a line, to a file or to standard output. Writing never waits: what
// finds no room is dropped and counted, and a line in its place says how many (log_writer.h).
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
  // `path` "-": standard output. A file is appended to; a new one is readable by its owner only.
  [[nodiscard]] static absl::StatusOr<std::unique_ptr<AuditLog>> Open(const std::string& path,
                                                                      NodeId node);
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // The first field is the event.
  void Write(const LogFields& fields);
  // After the file was moved away. If that fails, the old one stays in use.
  [[nodiscard]] absl::Status Reopen();
  // Before the process ends. False: nobody reads, and not all is written.
  bool Flush();
  [[nodiscard]] uint64_t lines_dropped() const { return writer_->lines_lost(); }

 private:
  AuditLog(std::string path, NodeId node, int fd);

  const std::string path_;
  const NodeId node_;
  const int fd_;
  LogWriter* const writer_;  // owned, unless it stands still at the end
};

}  // namespace lockd

#endif  // LOCKD_SERVER_LOGGING_AUDIT_LOG_H_
