#include "tools/lockctl/lease/lease_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"
#include "protocol/lease.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

std::string TemporaryLeasePath(const std::string& path) {
  const size_t name = path.rfind('/') + 1;  // 0 if there is no slash
  return absl::StrCat(path.substr(0, name), ".", path.substr(name), ".tmp");
}

// Returns true if this process has locked `file`, and `path` still refers to it. On a file system
// without locks, every attempt succeeds.
bool LockFileAt(int file, const std::string& path) {
  if (flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) return false;
  struct stat opened {};
  struct stat named {};
  return fstat(file, &opened) == 0 && lstat(path.c_str(), &named) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

// Writes at the start of the file. Sets errno on failure.
bool WriteLeaseText(int file, absl::string_view text) {
  for (size_t done = 0; done < text.size();) {
    const ssize_t count =
        pwrite(file, text.data() + done, text.size() - done, static_cast<off_t>(done));
    if (count <= 0) return false;
    done += static_cast<size_t>(count);
  }
  return true;
}

// `acquire` replaces a damaged lease, but must keep a file that starts with "lease_time = 5".
bool LooksLikeHandle(absl::string_view line) {
  return absl::ConsumePrefix(&line, kHandlePrefix) &&
         line.find_first_not_of("0123456789abcdef") == absl::string_view::npos;
}

absl::Status UnlinkLeaseFile(const std::string& path) {
  if (unlink(path.c_str()) == 0 || errno == ENOENT) return absl::OkStatus();
  const int error = errno;
  return absl::FailedPreconditionError(
      absl::StrCat("cannot remove the lease file ", path, ": ", std::strerror(error)));
}

}  // namespace

absl::StatusOr<LeaseRecord> ReadLeaseFile(const std::string& path) {
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
    return absl::NotFoundError(absl::StrCat(
        "the lease file ", path,
        " does not exist: the lease was released or never acquired, or the path is wrong"));
  }
  const absl::StatusOr<std::string> bytes = ReadSmallFile("lease file", path);
  if (!bytes.ok()) return bytes.status();
  const std::string text = AsciiText(*bytes).value_or(*bytes);
  const absl::string_view line = absl::StripAsciiWhitespace(text);
  if (!line.empty() && !absl::StartsWith(line, kLeasePrefix) && !LooksLikeHandle(line)) {
    return absl::InvalidArgumentError(absl::StrCat(
        path, " is not a lease file, and was left unchanged; check the path of --lease-file"));
  }
  std::optional<LeaseRecord> lease = LeaseOfText(std::string(line));
  if (lease.has_value()) return *std::move(lease);
  return absl::DataLossError(absl::StrCat("the lease file ", path, " is ",
                                          text.empty() ? "empty" : "truncated or damaged",
                                          "; use a complete copy of what lockctl acquire wrote"));
}

void WarnIfLeaseIsExposed(const std::string& path) {
  struct stat file {};
  if (stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) return;
  if ((file.st_mode & (S_IRGRP | S_IROTH)) == 0) return;
  PrintMessage(absl::StrCat("warning: other users can read the lease file ", EscapeName(path),
                            ", and so release the lock; restrict it with chmod 600"));
}

absl::Status RemoveLeaseFile(const std::string& path, const LeaseRecord& lease) {
  struct stat file {};
  if (lstat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) return absl::OkStatus();
  const absl::StatusOr<LeaseRecord> current = ReadLeaseFile(path);
  return current.ok() && current->text == lease.text ? UnlinkLeaseFile(path) : absl::OkStatus();
}

NewLeaseFile::NewLeaseFile(std::string path)
    : path_(std::move(path)), temporary_(TemporaryLeasePath(path_)) {}

NewLeaseFile::~NewLeaseFile() {
  if (file_ < 0) return;
  if (LockFileAt(file_, temporary_)) unlink(temporary_.c_str());
  close(file_);
}

absl::StatusOr<std::optional<LeaseRecord>> NewLeaseFile::Reserve() {
  struct stat old {};
  if (lstat(path_.c_str(), &old) == 0 && !S_ISREG(old.st_mode)) {
    const char* const kind = S_ISLNK(old.st_mode)   ? "a symbolic link"
                             : S_ISDIR(old.st_mode) ? "a directory"
                                                    : "a device, pipe or socket";
    return absl::InvalidArgumentError(
        absl::StrCat(path_, " is ", kind, "; --lease-file needs the path of a regular file"));
  }
  const absl::Status created = CreateTemporary();
  if (!created.ok()) return created;
  // This write finds a full disk, and allocates the block that the lease needs.
  if (!WriteLeaseText(file_, "\n")) return CannotWrite(errno);
  absl::StatusOr<LeaseRecord> lease = ReadLeaseFile(path_);
  if (lease.ok()) return std::optional<LeaseRecord>(*std::move(lease));
  const bool is_damaged = absl::IsDataLoss(lease.status());
  if (!is_damaged && !absl::IsNotFound(lease.status())) return lease.status();
  if (is_damaged && old.st_size > 0) {
    PrintMessage(absl::StrCat("replacing the damaged lease file ", EscapeName(path_)));
  }
  return std::optional<LeaseRecord>();
}

absl::Status NewLeaseFile::CreateTemporary() {
  // An existing file is never reused, because another user may own it or have it open.
  const int left = open(temporary_.c_str(), O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (left >= 0) {
    if (LockFileAt(left, temporary_)) unlink(temporary_.c_str());
    close(left);
  }
  const int file = open(temporary_.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0 && errno != EEXIST) return CannotWrite(errno);
  if (file >= 0 && LockFileAt(file, temporary_)) {
    file_ = file;
    return absl::OkStatus();
  }
  if (file >= 0) close(file);
  return absl::FailedPreconditionError(absl::StrCat(
      "another lockctl acquire is using ", path_,
      "; give each job its own --lease-file, or remove ", temporary_, " if no such process runs"));
}

absl::Status NewLeaseFile::RemoveOld() const {
  return UnlinkLeaseFile(path_);
}

absl::Status NewLeaseFile::Publish(const LeaseRecord& lease) {
  if (!WriteLeaseText(file_, absl::StrCat(lease.text, "\n")) || fsync(file_) != 0) {
    return CannotWrite(errno);
  }
  // A clean-up during the wait may have removed the temporary file, or another program may have
  // taken the path.
  if (!LockFileAt(file_, temporary_)) return CannotWrite(ENOENT);
  struct stat other {};
  if (lstat(path_.c_str(), &other) == 0) return CannotWrite(EEXIST);
  if (std::rename(temporary_.c_str(), path_.c_str()) != 0) return CannotWrite(errno);
  close(std::exchange(file_, -1));
  return absl::OkStatus();
}

absl::Status NewLeaseFile::CannotWrite(int error) const {
  return absl::FailedPreconditionError(
      absl::StrCat("cannot write the lease file ", path_, ": ", std::strerror(error),
                   "; choose an unused path in a directory that this user can write to"));
}

}  // namespace lockd::lockctl
