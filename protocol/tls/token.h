// Access tokens: the secrets with which clients authenticate. Nodes store only their hashes.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_TLS_TOKEN_H_
#define LOCKD_PROTOCOL_TLS_TOKEN_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd::tls {

// Returns the raw 32-byte hash.
[[nodiscard]] std::string Sha256(absl::string_view bytes);
// Returns a new access token: 256 random bits in hexadecimal.
[[nodiscard]] std::string DrawToken();
// Returns the access token in the file, without surrounding white space. Fails if the file cannot
// be read, or if the token is too short or too long. Errors never include the file's contents.
[[nodiscard]] absl::StatusOr<std::string> ReadTokenFile(const std::string& path);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TOKEN_H_
