// A fenced file: it stores the token of the last write, and rejects writes with a smaller token. A
// holder that was paused, and has lost its lock meanwhile, therefore cannot damage the file.
//
//   fenced_file [--endpoints host:port,...] [--lock NAME] [--wait MS] [FILE]
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <string>
#include <string_view>
#include <system_error>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

// Closes a file descriptor at the end of its scope.
struct File {
  File(const std::string& path, int flags, mode_t mode = 0666)
      : fd(open(path.c_str(), flags | O_CLOEXEC, mode)) {}
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File() {
    if (fd >= 0) close(fd);
  }
  const int fd;
};

absl::Status IoError(const char* verb, const std::string& path) {
  const std::string cause = std::generic_category().message(errno);
  return absl::UnavailableError(std::string("cannot ") + verb + " " + path + ": " + cause);
}

// The first line is the token; the text follows.
class FencedFile {
 public:
  struct Content {
    uint64_t token = 0;
    std::string text;
  };

  // A write must replace the target of a symbolic link, and not the link.
  explicit FencedFile(const std::string& path)
      : path_(std::filesystem::weakly_canonical(std::filesystem::absolute(path))) {}

  // Both return FailedPrecondition if a newer holder has used the file. A read raises the fence too,
  // or else the previous holder could write between this holder's read and its write.
  absl::StatusOr<std::string> Read(lockd::FencingToken token) const {
    return Access(token, nullptr);
  }
  absl::Status Write(const std::string& text, lockd::FencingToken token) const {
    return Access(token, &text).status();
  }

 private:
  // The check and the write are atomic, because flock excludes other processes on this machine.
  absl::StatusOr<std::string> Access(lockd::FencingToken token, const std::string* new_text) const {
    const File mutex(path_ + ".turn", O_RDONLY | O_CREAT);
    if (mutex.fd < 0 || flock(mutex.fd, LOCK_EX) != 0) return IoError("lock", path_);
    const absl::StatusOr<Content> last = Load();
    if (!last.ok()) return last.status();
    if (token.value() < last->token) {
      return absl::FailedPreconditionError("a newer holder has used " + path_);
    }
    const std::string& text = new_text != nullptr ? *new_text : last->text;
    absl::Status replaced = Replace(std::to_string(token.value()) + '\n' + text);
    if (!replaced.ok()) return replaced;
    return text;
  }

  // Only a missing file has the token 0. If an unreadable one had it too, late writes would pass.
  absl::StatusOr<Content> Load() const {
    const File file(path_, O_RDONLY);
    if (file.fd < 0 && errno == ENOENT) return Content{};
    if (file.fd < 0) return IoError("open", path_);
    std::string bytes;
    char buffer[4096];
    while (const ssize_t count = read(file.fd, buffer, sizeof buffer)) {
      if (count < 0) return IoError("read", path_);
      bytes.append(buffer, static_cast<size_t>(count));
    }
    const size_t end = bytes.find('\n');
    uint64_t token = 0;
    if (end == std::string::npos || !absl::SimpleAtoi(bytes.substr(0, end), &token)) {
      return absl::DataLossError(path_ + " does not start with a token");
    }
    return Content{token, bytes.substr(end + 1)};
  }

  // Without the first sync, a power cut could leave an empty file. Without the second, it could
  // bring back the old file, with its old token.
  absl::Status Replace(std::string_view bytes) const {
    const std::string temporary = path_ + ".new";
    struct stat old = {};
    const bool exists = stat(path_.c_str(), &old) == 0;
    if (!exists && errno != ENOENT) return IoError("inspect", path_);
    unlink(temporary.c_str());  // Another user may have left it.
    const File file(temporary, O_WRONLY | O_CREAT | O_TRUNC, exists ? 0600 : 0666);
    if (file.fd < 0) return IoError("create", temporary);
    const uid_t owner = geteuid() == 0 ? old.st_uid : geteuid();  // Only root can give a file away.
    if (exists && (fchown(file.fd, owner, old.st_gid) != 0 || fchmod(file.fd, old.st_mode) != 0)) {
      return IoError("keep the owner and mode of", path_);
    }
    while (!bytes.empty()) {
      const ssize_t count = write(file.fd, bytes.data(), bytes.size());
      if (count < 0) return IoError("write", temporary);
      bytes.remove_prefix(static_cast<size_t>(count));
    }
    if (fsync(file.fd) != 0) return IoError("sync", temporary);
    if (std::rename(temporary.c_str(), path_.c_str()) != 0) return IoError("replace", path_);
    const File folder(std::filesystem::path(path_).parent_path(), O_RDONLY | O_DIRECTORY);
    if (folder.fd < 0 || fsync(folder.fd) != 0) return IoError("sync the folder of", path_);
    return absl::OkStatus();
  }

  const std::string path_;
};

int Fail(const std::string& what) {
  std::cerr << "fenced_file: " << what << '\n';
  return 1;
}

int WriteAsTwoHolders(const examples::Arguments& arguments, const FencedFile& file) {
  lockd::BlockingClient client(arguments.client);

  const lockd::AcquireResult first = client.Acquire(
      arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::milliseconds(200)});
  if (!first.granted()) return Fail(first.ToStatus().ToString());
  absl::Status written = file.Write("by the first", first.lock.token());
  if (!written.ok()) return Fail(written.ToString());
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = client.Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return Fail(second.ToStatus().ToString());
  written = file.Write("by the second", second.lock.token());
  if (!written.ok()) return Fail(written.ToString());
  // The first holder resumes, unaware that it has lost the lock.
  written = file.Write("too late", first.lock.token());
  if (!absl::IsFailedPrecondition(written)) return Fail("the late write: " + written.ToString());
  const absl::StatusOr<std::string> content = file.Read(second.lock.token());
  if (!content.ok()) return Fail(content.status().ToString());
  std::cout << "the late write was refused, the file says \"" << *content << "\"\n";
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const bool has_file = argc % 2 == 0 && argv[argc - 1][0] != '-';
  const examples::Arguments arguments(has_file ? argc - 1 : argc, argv);
  if (has_file) return WriteAsTwoHolders(arguments, FencedFile(argv[argc - 1]));
  std::string folder = std::filesystem::temp_directory_path() / "fenced-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) return Fail("no folder for the file");
  const int status = WriteAsTwoHolders(arguments, FencedFile(folder + "/text"));
  std::filesystem::remove_all(folder);
  return status;
}
