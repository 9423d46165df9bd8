// Creates X.509 certificates and the CA that signs them. Keys are EC P-256, and the output is PEM.
//
// Threading: any.
#ifndef LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_
#define LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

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

}  // namespace lockd

#endif  // LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_
