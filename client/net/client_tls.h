// ClientTls is the TLS configuration of a client: its CA, its certificate and its access token.
//
// It reads the files again before each dial of a search. The three credentials change independently,
// so a wrong CA file does not block the renewal of the certificate. A file that cannot be loaded is
// ignored, and one that a node refuses gives way to its predecessor (credential_versions.h). Both
// are reported once.
//
// For a configured endpoint, the node's certificate must match that host. The cluster also reports
// the addresses of other nodes, often as IP addresses. The certificate of such a node must match
// either the host that the cluster reported, or any configured host. Accepting a configured host is
// safe, because the client would trust the same certificate at that host's endpoint.
//
// Threading: loop only, except for Make.
#ifndef LOCKD_CLIENT_NET_CLIENT_TLS_H_
#define LOCKD_CLIENT_NET_CLIENT_TLS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/options.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/net/credential_versions.h"
#include "client/net/warnings.h"
#include "protocol/base/time.h"
#include "protocol/tls/tls_codec.h"
#include "protocol/tls/tls_context.h"

namespace lockd::client {

enum CredentialKind : uint8_t { kCaFile, kCertificateFile, kTokenFile, kCredentialKinds };

// One version of each credential. All are null for plain TCP.
using CredentialSet = std::array<CredentialVersions::Version, kCredentialKinds>;

// The credentials of one connection.
struct DialCredentials {
  std::string address;
  CredentialSet used{};
  CredentialSet own{};    // those with which the connection's session was last attached, if any
  bool is_quiet = false;  // The dial is for a spare, so its failure logs no warning.
};

class ClientTls {
 public:
  // Returns null if the options name no TLS files; the client then uses plain TCP. Fails if a file
  // cannot be loaded, or if there is an access token without TLS.
  static absl::StatusOr<std::shared_ptr<ClientTls>> Make(const ClientOptions& options);

  void set_warnings(std::shared_ptr<const internal::Warnings> warnings) {
    warnings_ = std::move(warnings);
  }

  // Reloads unless the dial is quiet, sets `dial->used`, and returns the context for it. Fails if the
  // chosen certificate can no longer be loaded because it has expired.
  [[nodiscard]] absl::StatusOr<std::shared_ptr<tls::TlsContext>> Choose(DialCredentials* dial);
  // Reads the files in another thread, unless that has happened recently. While sessions are renewed,
  // a file system that hangs must not stop the loop.
  void StartCheck();
  [[nodiscard]] bool is_checking() const { return *check_ == Check::kReading; }
  // Returns the last versions that could be loaded. Reloads only if a check has found a change.
  [[nodiscard]] CredentialSet Newest();
  // Returns the acceptable names for the node at `host`, starting with `host`. Its certificate must
  // match one of them.
  [[nodiscard]] std::vector<std::string> NamesFor(const std::string& host) const;

  // Records that the connection has failed because of one credential. If `why` is empty, that is
  // only a guess, and is not reported. Returns true if another version is worth trying there.
  bool OnRefused(const DialCredentials& dial, CredentialKind kind, absl::string_view why);
  // Records that the policy has denied a request because of the connection's principal.
  void OnDenied(const DialCredentials& dial, absl::string_view why);
  // Records that the cluster has served a request on the connection.
  void OnAccepted(const DialCredentials& dial);

  [[nodiscard]] bool has_token() const { return !sources_[kTokenFile].path.empty(); }
  // Reloads, and returns true if the connection does not have the newest access token.
  [[nodiscard]] bool HasNewerToken(const DialCredentials& dial);
  // Returns true if the credential that names the principal is new, and has not worked yet.
  [[nodiscard]] bool IsPrincipalUnproven(const DialCredentials& dial) const;
  // Returns true if there is another version of that credential.
  [[nodiscard]] bool HasOtherPrincipal(const DialCredentials& dial) const;

 private:
  enum class Check : uint8_t { kIdle, kReading, kChanged };
  struct Source {
    std::string path;  // absolute
    std::string key_path;
    bool is_reloaded = false;  // false if there is no file, or it can be read only once (a pipe)
    CredentialVersions versions;
    // The last content that could not be loaded, why, and when to try it again.
    CredentialText rejected{};
    std::string error{};
    LocalTime retry_at{};
  };

  ClientTls(const ClientOptions& options, const tls::TlsTexts& texts, const std::string& token);

  static Source MakeSource(const std::string& path, const std::string& key_path,
                           CredentialText content);
  // Loads the files that have changed.
  void Reload(bool is_quiet);
  void Reload(CredentialKind kind, LocalTime now, bool is_quiet);
  [[nodiscard]] absl::Status Validate(CredentialKind kind, const CredentialText& content) const;
  [[nodiscard]] absl::StatusOr<std::shared_ptr<tls::TlsContext>> MakeContext(
      const CredentialText& authority, const CredentialText& certificate) const;
  [[nodiscard]] CredentialKind principal_kind() const {
    return has_token() ? kTokenFile : kCertificateFile;
  }

  std::array<Source, kCredentialKinds> sources_;
  const std::shared_ptr<std::atomic<Check>> check_ = std::make_shared<std::atomic<Check>>();
  LocalTime checked_at_{};
  std::vector<std::string> typed_hosts_;
  std::shared_ptr<const internal::Warnings> warnings_ = std::make_shared<internal::Warnings>();
};

// Returns the error message for a failed TLS connection.
[[nodiscard]] std::string ExplainTls(const absl::Status& failure);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CLIENT_TLS_H_
