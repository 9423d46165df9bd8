#include "tools/lockctl/snapshot/backup_stream.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <memory>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"

namespace lockd::lockctl {
namespace {

// A file without holes whose content is `*bytes`.
class StringFile : public storage::File {
 public:
  explicit StringFile(std::string* bytes) : bytes_(bytes) {}

  absl::Status Write(uint64_t offset, absl::string_view bytes) override {
    bytes_->replace(offset, bytes.size(), bytes.data(), bytes.size());
    return absl::OkStatus();
  }
  absl::StatusOr<size_t> Read(uint64_t offset, size_t count, char* to) override {
    return offset < bytes_->size() ? bytes_->copy(to, count, offset) : 0;
  }
  absl::Status Sync() override { return absl::OkStatus(); }
  void DropCache() override {}
  absl::StatusOr<uint64_t> Size() override { return bytes_->size(); }

 private:
  std::string* const bytes_;
};

}  // namespace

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

absl::StatusOr<LoadedSnapshot> StdoutBackup::Verify() {
  if (absl::Status status = writer_.Finish(); !status.ok()) return status;
  return LoadSnapshot(writer_.file(), "the download");
}

absl::Status StdoutBackup::Keep() {
  std::signal(SIGPIPE, SIG_IGN);  // A backup that is cut short must not end in silence.
  for (absl::string_view rest = bytes_; !rest.empty();) {
    const ssize_t written = write(STDOUT_FILENO, rest.data(), rest.size());
    if (written < 0 && errno == EAGAIN) {  // The parent has made the pipe non-blocking.
      pollfd out{STDOUT_FILENO, POLLOUT, 0};
      if (poll(&out, 1, -1) > 0) continue;
    }
    if (written < 0) return absl::ErrnoToStatus(errno, "cannot write to stdout");
    rest.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::StatusOr<LoadedSnapshot> ReadBackup(const std::string& path) {
  const std::string name = path == "-" ? "stdin" : path;
  std::FILE* const input = path == "-" ? stdin : std::fopen(path.c_str(), "rb");
  if (input == nullptr) return absl::ErrnoToStatus(errno, name);
  const absl::Cleanup close_input = [input] { std::fclose(input); };
  if (isatty(fileno(input)) == 1) {
    return absl::InvalidArgumentError(name + " is a terminal; give a file or a pipe");
  }
  std::string bytes;
  // Input that does not begin like a backup may be endless, and its start is enough to reject it.
  do {
    char chunk[64 * 1024];
    const size_t count = std::fread(chunk, 1, sizeof(chunk), input);
    if (std::ferror(input) != 0) return absl::ErrnoToStatus(errno, name);
    bytes.append(chunk, count);
  } while (std::feof(input) == 0 && absl::StartsWith(bytes, storage::kSnapshotMagic));
  StringFile file(&bytes);
  return LoadSnapshot(&file, name);
}

}  // namespace lockd::lockctl
