#include "server/certificates/certificates.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_context.h"
#include "server/certificates/certificate_maker.h"

namespace lockd {
namespace {

namespace fs = std::filesystem;
using Kind = CertificateRequest::Kind;

// Always included in the node certificate, because lockctl connects to loopback by default.
constexpr const char* kLocalHosts[] = {"localhost", "127.0.0.1", "::1"};

absl::Status Failed(const fs::path& path, int error) {
  return absl::FailedPreconditionError(absl::StrCat(path.string(), ": ", std::strerror(error)));
}

// Creates and syncs `path`. Fails if the file exists. The sync matters: if a crash lost the CA
// after its certificates were distributed, the CA could not be recreated.
absl::Status WriteNewFile(const fs::path& path, const std::string& text, mode_t mode) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (fd < 0) return Failed(path, errno);
  const bool is_written =
      write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && fsync(fd) == 0;
  const int error = errno;
  close(fd);
  if (is_written) return absl::OkStatus();
  unlink(path.c_str());  // the next run would mistake a partial file for a complete one
  return Failed(path, error);
}

// Syncs the directory, so that the entries of new files survive a crash.
absl::Status SyncFolder(const fs::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return Failed(path, errno);
  const bool is_synced = fsync(fd) == 0;
  const int error = errno;
  close(fd);
  return is_synced ? absl::OkStatus() : Failed(path, error);
}

absl::StatusOr<std::string> ReadText(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return Failed(path, errno);
  return std::string(std::istreambuf_iterator<char>(file), {});
}

class Folder {
 public:
  explicit Folder(fs::path path) : path_(std::move(path)) {}

  // Returns true if neither the certificate nor the key exists, and false if both exist. Fails if
  // only one of them exists.
  [[nodiscard]] absl::StatusOr<bool> IsMissing(const std::string& name) const {
    const bool has_certificate = fs::exists(Certificate(name));
    if (has_certificate == fs::exists(Key(name))) return !has_certificate;
    return absl::FailedPreconditionError(
        absl::StrCat((has_certificate ? Key(name) : Certificate(name)).string(),
                     " is missing, but the other file of the pair exists; restore it, or remove ",
                     (has_certificate ? Certificate(name) : Key(name)).string()));
  }
  // Writes the key first, because a certificate is useless without its key.
  [[nodiscard]] absl::Status Write(const std::string& name, const CertifiedKey& pair) const {
    absl::Status status = WriteNewFile(Key(name), pair.key, S_IRUSR | S_IWUSR);
    if (status.ok()) {
      status =
          WriteNewFile(Certificate(name), pair.certificate, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH);
      if (!status.ok()) unlink(Key(name).c_str());
    }
    return status;
  }
  [[nodiscard]] absl::StatusOr<CertifiedKey> Read(const std::string& name) const {
    absl::StatusOr<std::string> certificate = ReadText(Certificate(name));
    if (!certificate.ok()) return certificate.status();
    absl::StatusOr<std::string> key = ReadText(Key(name));
    if (!key.ok()) return key.status();
    return CertifiedKey{*std::move(certificate), *std::move(key)};
  }

  [[nodiscard]] fs::path Certificate(const std::string& name) const {
    return path_ / (name + ".crt");
  }
  [[nodiscard]] fs::path Key(const std::string& name) const { return path_ / (name + ".key"); }

 private:
  const fs::path path_;
};

// Client names are restricted because they are used as file names.
absl::Status CheckClientName(const std::string& name) {
  const bool is_plain = !name.empty() && name.front() != '.' && name.front() != '-' &&
                        std::all_of(name.begin(), name.end(), [](char c) {
                          return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' ||
                                 c == '_' || c == '.' || c == '@';
                        });
  if (!is_plain || name == "node" || name == "authority") {
    return absl::InvalidArgumentError(
        absl::StrCat("--clients: \"", EscapeName(name),
                     "\" is not a valid client name; use letters, digits and - _ . @ (node and "
                     "authority are reserved)"));
  }
  return absl::OkStatus();
}

absl::Status CheckHost(const std::string& host) {
  const bool is_plain = !host.empty() && std::all_of(host.begin(), host.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains("-_.:*", c);
  });
  if (is_plain) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--hosts: \"", EscapeName(host),
                   "\" is not a host name or IP address; give it without a port"));
}

// Fails if the existing node.crt does not cover all `hosts`. An existing node.crt is never
// replaced, so success would wrongly suggest that the missing hosts had been added.
absl::Status CheckNodeHosts(const Folder& folder, const std::vector<std::string>& hosts) {
  const absl::StatusOr<CertifiedKey> node = folder.Read("node");
  if (!node.ok()) return node.status();
  for (const std::string& host : hosts) {
    if (tls::IsCertificateFor(node->certificate, host)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        folder.Certificate("node").string(), " exists but is not valid for ", host,
        "; move node.crt and node.key away, then run this again with all hosts in --hosts"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> WriteCertificates(const CertificatesOptions& options) {
  for (const std::string& host : options.hosts) {
    if (absl::Status status = CheckHost(host); !status.ok()) return status;
  }
  for (const std::string& client : options.clients) {
    if (absl::Status status = CheckClientName(client); !status.ok()) return status;
  }
  std::error_code error;
  fs::create_directories(options.directory, error);
  if (error) return Failed(options.directory, error.value());
  const Folder folder(options.directory);
  std::vector<std::string> made;
  const auto add = [&](const std::string& name, const CertificateRequest& request,
                       const CertifiedKey& authority) -> absl::Status {
    const absl::StatusOr<bool> is_missing = folder.IsMissing(name);
    if (!is_missing.ok() || !*is_missing) return is_missing.status();
    const absl::StatusOr<CertifiedKey> pair = MakeCertificate(request, authority);
    if (!pair.ok()) return pair.status();
    made.push_back(name);
    return folder.Write(name, *pair);
  };

  absl::Status status = add("authority", {.kind = Kind::kAuthority, .common_name = "lockd"}, {});
  if (!status.ok()) return status;
  const absl::StatusOr<CertifiedKey> authority = folder.Read("authority");
  if (!authority.ok()) return authority.status();

  CertificateRequest node{.kind = Kind::kNode,
                          .common_name = "lockd node",
                          .hosts = options.hosts,
                          .uris = {"lockd:node"}};
  for (const char* const host : kLocalHosts) {
    const bool is_named = std::find(node.hosts.begin(), node.hosts.end(), host) != node.hosts.end();
    if (!is_named) node.hosts.emplace_back(host);
  }
  status = add("node", node, *authority);
  if (status.ok()) status = CheckNodeHosts(folder, options.hosts);
  for (const std::string& client : options.clients) {
    if (status.ok()) status = add(client, {.common_name = client}, *authority);
  }
  // Sync even if no file was created: an earlier run may have been interrupted before its sync.
  if (status.ok()) status = SyncFolder(options.directory);
  if (!status.ok()) return status;
  if (made.empty())
    return absl::StrCat("all certificates already exist in ", options.directory, "\n");
  return absl::StrCat(
      "created in ", options.directory, ": ", absl::StrJoin(made, ", "),
      " (.crt and .key)\nEach node needs authority.crt, node.crt and node.key.\nEach client needs "
      "authority.crt and its own .crt and .key.\nKeep authority.key off the cluster's machines.\n");
}

}  // namespace lockd
