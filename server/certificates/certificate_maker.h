// Makes certificates, and the authority that signs them: EC P-256, as PEM texts.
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
  std::string common_name{};         // 1 to 64 bytes
  std::vector<std::string> hosts{};  // names and addresses under which a node is reached
  std::vector<std::string> uris{};   // protocol/tls/tls_peer.h says what they mean
  int64_t valid_seconds = 3650 * int64_t{86'400};  // negative: it has expired already
};

// An authority signs itself: `authority` is not looked at then.
[[nodiscard]] absl::StatusOr<CertifiedKey> MakeCertificate(const CertificateRequest& request,
                                                           const CertifiedKey& authority);

}  // namespace lockd

#endif  // LOCKD_SERVER_CERTIFICATES_CERTIFICATE_MAKER_H_
