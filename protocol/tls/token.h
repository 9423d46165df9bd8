// Tokens: secrets by which clients say who they are. Nodes keep only their hashes.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_TLS_TOKEN_H_
#define LOCKD_PROTOCOL_TLS_TOKEN_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd::tls {

// 32 bytes.
[[nodiscard]] std::string Sha256(absl::string_view bytes);
// 256 random bits, as text.
[[nodiscard]] std::string DrawToken();
// Without the white space around it. No error shows what the file holds.
[[nodiscard]] absl::StatusOr<std::string> ReadTokenFile(const std::string& path);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TOKEN_H_
