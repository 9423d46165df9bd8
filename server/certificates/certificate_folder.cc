#include "server/certificates/certificate_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/symbolic_links.h"
#include "protocol/tls/tls_context.h"

namespace lockd {
namespace {

namespace fs = std::filesystem;

absl::Status Failed(const std::string& path, int error) {
  return absl::FailedPreconditionError(absl::StrCat(path, ": ", std::strerror(error)));
}

// Without this, a node that runs as another user could not read a key that root has renewed. Only
// root may give a file away, so a failure to do so is ignored.
bool CopyAccess(const std::string& from, int to) {
  struct stat old {};
  if (stat(from.c_str(), &old) != 0) return true;
  if (fchown(to, old.st_uid, old.st_gid) != 0 && errno != EPERM) return false;
  return fchmod(to, old.st_mode & ACCESSPERMS) == 0;
}

}  // namespace

CertificateFolder::~CertificateFolder() {
  if (directory_ >= 0) close(directory_);
}

absl::Status CertificateFolder::Open() {
  std::error_code error;
  fs::create_directories(path_, error);
  if (error) return Failed(path_, error.value());
  directory_ = open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_ < 0) return Failed(path_, errno);
  flock(directory_, LOCK_EX);  // fails on NFS, which cannot lock a directory
  return absl::OkStatus();
}

absl::Status CertificateFolder::Sync() const {
  return fsync(directory_) == 0 ? absl::OkStatus() : Failed(path_, errno);
}

std::string CertificateFolder::PathOf(const std::string& file) const {
  return fs::path(path_) / file;
}

std::string CertificateFolder::TemporaryOf(const std::string& file) const {
  const fs::path target = FollowLinks(PathOf(file));
  return target.parent_path() / absl::StrCat(".", target.filename().string(), ".tmp");
}

bool CertificateFolder::Has(const std::string& file) const {
  return access(PathOf(file).c_str(), F_OK) == 0 || errno != ENOENT;
}

absl::StatusOr<std::string> CertificateFolder::Read(const std::string& file) const {
  constexpr size_t kBytesMax = size_t{256} * 1024 * 1024;  // the record of millions of renewals
  absl::StatusOr<std::string> text = tls::ReadTlsFile("cannot read", PathOf(file), kBytesMax);
  if (!text.ok()) return absl::FailedPreconditionError(text.status().message());
  return text;
}

std::vector<std::string> CertificateFolder::ReadCertificateFiles() const {
  std::vector<std::string> texts;
  std::error_code error;
  for (fs::directory_iterator entry(path_, error), end; entry != end; entry.increment(error)) {
    const std::string file = entry->path().filename();
    if (!absl::StrContains(file, ".crt") || !entry->is_regular_file(error)) continue;
    texts.push_back(Read(file).value_or(""));
  }
  return texts;
}

absl::Status CertificateFolder::Prepare(const std::string& file, const std::string& text,
                                        bool is_secret) const {
  const std::string temporary = TemporaryOf(file);
  unlink(temporary.c_str());  // left by a crash
  const mode_t mode = is_secret ? 0600 : 0644;
  const int fd = open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (fd < 0) return Failed(PathOf(file), errno);
  bool is_written = CopyAccess(PathOf(file), fd);
  for (size_t done = 0; is_written && done < text.size();) {
    const ssize_t count = write(fd, text.data() + done, text.size() - done);
    is_written = count > 0;
    if (is_written) done += static_cast<size_t>(count);
  }
  is_written = is_written && fsync(fd) == 0;
  const int error = errno;
  close(fd);
  if (is_written) return absl::OkStatus();
  unlink(temporary.c_str());
  return Failed(PathOf(file), error);
}

absl::Status CertificateFolder::Publish(const std::string& file) const {
  if (std::rename(TemporaryOf(file).c_str(), FollowLinks(PathOf(file)).c_str()) == 0)
    return absl::OkStatus();
  return Failed(PathOf(file), errno);
}

absl::Status CertificateFolder::Write(const std::string& file, const std::string& text) const {
  absl::Status status = Prepare(file, text, /*is_secret=*/false);
  if (status.ok()) status = Publish(file);
  return status.ok() ? Sync() : status;
}

absl::Status CertificateFolder::SetAside(const std::string& file) const {
  const bool is_gone = std::rename(PathOf(file).c_str(), PathOf(file + ".old").c_str()) == 0;
  return is_gone || errno == ENOENT ? absl::OkStatus() : Failed(PathOf(file), errno);
}

absl::StatusOr<bool> CertificateFolder::IsPairMissing(const std::string& name) const {
  const std::string certificate = name + ".crt";
  const std::string key = name + ".key";
  const bool has_certificate = Has(certificate);
  if (has_certificate == Has(key)) return !has_certificate;
  return absl::FailedPreconditionError(
      absl::StrCat(PathOf(has_certificate ? key : certificate),
                   " is missing, but the other file of the pair exists; restore it, or remove ",
                   PathOf(has_certificate ? certificate : key)));
}

absl::StatusOr<CertifiedKey> CertificateFolder::ReadPair(const std::string& name) const {
  absl::StatusOr<std::string> certificate = Read(name + ".crt");
  if (!certificate.ok()) return certificate.status();
  absl::StatusOr<std::string> key = Read(name + ".key");
  if (!key.ok()) return key.status();
  return CertifiedKey{*std::move(certificate), *std::move(key)};
}

// Both files are complete before the first rename, so that a full disk cannot separate the pair.
absl::Status CertificateFolder::WritePair(const std::string& name, const CertifiedKey& pair) const {
  absl::Status status = Prepare(name + ".crt", pair.certificate, /*is_secret=*/false);
  if (status.ok()) status = Prepare(name + ".key", pair.key, /*is_secret=*/true);
  if (status.ok()) status = Publish(name + ".key");
  if (status.ok()) status = Publish(name + ".crt");
  return status;
}

}  // namespace lockd
