// Creates X.509 certificates, the CA that signs them, and its revocation list. Keys are EC P-256,
// and the output is PEM.
//
// Threading: any.
#ifndef LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_
#define LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/tls/validity.h"

namespace lockd {

struct CertifiedKey {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  enum class Kind : uint8_t { kAuthority, kNode, kClient };
  Kind kind = Kind::kClient;
  std::string common_name{};                       // 1 to 64 bytes
  std::vector<std::string> hosts{};                // the host names and IP addresses of a node
  std::vector<std::string> uris{};                 // see protocol/tls/tls_peer.h
  int64_t valid_seconds = 3650 * int64_t{86'400};  // if negative, already expired
};

// Returns a new key and a certificate signed by the CA `authority`. A CA certificate is
// self-signed, so `authority` is ignored for Kind::kAuthority.
[[nodiscard]] absl::StatusOr<CertifiedKey> MakeCertificate(const CertificateRequest& request,
                                                           const CertifiedKey& authority);

struct IssuedCertificate {
  std::string serial;          // in hexadecimal
  CertificateRequest request;  // yields a certificate with the same names and lifetime
  tls::Validity validity{};
};
// Returns nullopt unless `pem` starts with a node or client certificate that `authority` signed.
[[nodiscard]] std::optional<IssuedCertificate> ReadIssued(const std::string& pem,
                                                          const CertifiedKey& authority);

// Returns the validity of the first certificate in `pem`, or nullopt if there is none.
[[nodiscard]] std::optional<tls::Validity> ReadValidity(const std::string& pem);

// Maps serial numbers to the time of their revocation, in seconds since the epoch.
using RevokedSerials = std::map<std::string, int64_t>;
// The list is valid for as long as the CA.
[[nodiscard]] absl::StatusOr<std::string> MakeRevocationList(const RevokedSerials& revoked,
                                                             const CertifiedKey& authority);
// The subject of an error is the file.
[[nodiscard]] absl::StatusOr<RevokedSerials> ReadRevocationList(const std::string& pem,
                                                                const CertifiedKey& authority);

}  // namespace lockd

#endif  // LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_
