#include "server/logging/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "consensus/storage/file_system.h"
#include "protocol/base/shortage.h"
#include "protocol/base/system.h"

namespace lockd {
namespace {

constexpr size_t kAuditWaitingBytesMax = 8 * 1024 * 1024;

absl::Status AuditFailure(const std::string& path) {
  const int error = errno;
  const std::string what = absl::StrCat("--audit: ", path, " cannot be written: ");
  struct stat info {};
  if (error == ENXIO && stat(path.c_str(), &info) == 0 && S_ISFIFO(info.st_mode)) {
    return absl::FailedPreconditionError(what + "the pipe has no reader");
  }
  return IsShortage(error) ? absl::FailedPreconditionError(what + std::strerror(error))
                           : absl::InvalidArgumentError(what + std::strerror(error));
}

// With O_NONBLOCK, opening a named pipe without a reader fails instead of blocking.
int OpenForAudit(const std::string& path) {
  if (path == "-") return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
  return open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
}

// Makes `fd` refer to the file that is now at `path`.
absl::Status ReopenAudit(const std::string& path, int fd) {
  const int opened = OpenForAudit(path);
  if (opened < 0) return AuditFailure(path);
  absl::Status status = sys::ReplaceDescriptor(fd, opened) ? absl::OkStatus() : AuditFailure(path);
  close(opened);
  return status;
}

absl::Status RecoverAudit(const std::string& path, int fd) {
  absl::Status status = ReopenAudit(path, fd);
  if (!status.ok()) return status;
  // Standard output has no path at which a new file could be created.
  if (IsDeletedFile(fd)) return absl::NotFoundError("--audit: the file was deleted");
  LogWarning(absl::StrCat("the audit file ", path, " was deleted or moved, and is now reopened"));
  return status;
}

// Returns a function that keeps lines from being written to a deleted file. A file that has no name
// from the start is a temporary file of the parent process, and needs none.
std::function<bool()> DeletionGuard(const std::string& path, int fd) {
  if (IsDeletedFile(fd)) return {};
  return [path, fd] { return !IsDeletedFile(fd) || RecoverAudit(path, fd).ok(); };
}

std::string AuditLine(NodeId node, const LogFields& fields) {
  const std::string time =
      absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromChrono(std::chrono::system_clock::now()),
                       absl::UTCTimeZone());
  return absl::StrCat(R"({"time":")", time, R"(","node":")", node, "\"", JsonMembers(fields),
                      "}\n");
}

}  // namespace

absl::StatusOr<std::unique_ptr<AuditLog>> AuditLog::Open(const std::string& path, NodeId node) {
  const int fd = OpenForAudit(path);
  if (fd < 0) return AuditFailure(path);
  return std::unique_ptr<AuditLog>(new AuditLog(path, node, fd));
}

absl::Status AuditLog::Check(const std::string& path) {
  if (path == "-") return absl::OkStatus();
  struct stat info {};
  bool is_writable = false;
  if (stat(path.c_str(), &info) != 0) {
    is_writable = errno == ENOENT && path.back() != '/' &&
                  eaccess(storage::ParentPath(path).c_str(), W_OK | X_OK) == 0;
  } else if (S_ISDIR(info.st_mode)) {
    errno = EISDIR;
  } else {
    is_writable = eaccess(path.c_str(), W_OK) == 0;
  }
  return is_writable ? absl::OkStatus() : AuditFailure(path);
}

AuditLog::AuditLog(std::string path, NodeId node, int fd)
    : path_(std::move(path)),
      node_(node),
      fd_(fd),
      writer_(new LogWriter(
          fd, kAuditWaitingBytesMax,
          [node](uint64_t lines) {
            return AuditLine(node, {{"event", "dropped"}, {"lines", absl::StrCat(lines)}});
          },
          DeletionGuard(path_, fd))) {}

AuditLog::~AuditLog() {
  if (!Flush()) return;  // joining the blocked thread would keep the process from exiting
  delete writer_;
  close(fd_);
}

void AuditLog::Write(const LogFields& fields) {
  const std::string& event = fields.front().second;
  const bool is_of_operator =
      event != "denied" && event != "quota" && event != "granted" && event != "ended";
  writer_->Write(AuditLine(node_, fields), is_of_operator);
}

absl::Status AuditLog::Reopen() {
  return ReopenAudit(path_, fd_);
}

absl::Status AuditLog::FollowPath() {
  if (path_ == "-") return absl::OkStatus();
  struct stat opened {};
  struct stat named {};
  const bool is_moved = fstat(fd_, &opened) != 0 || stat(path_.c_str(), &named) != 0 ||
                        opened.st_ino != named.st_ino || opened.st_dev != named.st_dev;
  if (!std::exchange(was_moved_, is_moved) || !is_moved) return absl::OkStatus();
  return RecoverAudit(path_, fd_);
}

bool AuditLog::Flush() {
  return writer_->Flush(std::chrono::milliseconds(500));
}

}  // namespace lockd
