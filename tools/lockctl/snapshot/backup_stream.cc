#include "tools/lockctl/snapshot/backup_stream.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <memory>

#include "server/recovery/string_file.h"

namespace lockd::lockctl {

absl::Status StdoutBackup::CheckStdout() {
  struct stat out {};
  struct stat error {};
  if (fstat(STDOUT_FILENO, &out) != 0) return absl::InvalidArgumentError("stdout is closed");
  if (isatty(STDOUT_FILENO) == 1) {
    return absl::InvalidArgumentError("stdout is a terminal; redirect it to a file or a pipe");
  }
  if (fstat(STDERR_FILENO, &error) == 0 && error.st_dev == out.st_dev &&
      error.st_ino == out.st_ino && !S_ISCHR(out.st_mode)) {
    return absl::InvalidArgumentError(
        "stderr goes to stdout, where messages would damage the backup; redirect it elsewhere");
  }
  return absl::OkStatus();
}

StdoutBackup::StdoutBackup(const storage::SnapshotHead& head)
    : writer_(std::make_unique<StringFile>(&bytes_), head) {}

absl::StatusOr<LoadedSnapshot> StdoutBackup::Verify(NewerContent newer) {
  if (absl::Status status = writer_.Finish(); !status.ok()) return status;
  return LoadSnapshot(writer_.file(), "the download", {}, newer);
}

absl::Status StdoutBackup::Keep() {
  std::signal(SIGPIPE, SIG_IGN);  // A backup that is cut short must not end in silence.
  struct stat out {};
  const bool is_file = fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode);
  // A backup has the secrets of all sessions. Only the file's owner may change its mode, and not on
  // every file system.
  if (is_file) fchmod(STDOUT_FILENO, S_IRUSR | S_IWUSR);
  for (absl::string_view rest = bytes_; !rest.empty();) {
    const ssize_t written = write(STDOUT_FILENO, rest.data(), rest.size());
    if (written < 0 && errno == EAGAIN) {  // The parent has made the pipe non-blocking.
      pollfd writable{STDOUT_FILENO, POLLOUT, 0};
      if (poll(&writable, 1, -1) > 0) continue;
    }
    if (written < 0) return absl::ErrnoToStatus(errno, "cannot write to stdout");
    rest.remove_prefix(static_cast<size_t>(written));
  }
  // A file system may report a full disk only now. Pipes and sockets cannot be synced.
  if (is_file && fsync(STDOUT_FILENO) != 0) {
    return absl::ErrnoToStatus(errno, "cannot sync stdout");
  }
  return absl::OkStatus();
}

}  // namespace lockd::lockctl
