// Parses and encodes the parts of URLs.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_URL_H_
#define LOCKD_SERVER_HTTP_URL_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace lockd::http {

// The target of a request line (RFC 9112, section 3.2). The parts are still percent-encoded.
struct Target {
  struct Parameter {
    std::string key;
    std::string value;
  };

  std::optional<std::string> authority{};  // only in the absolute form, http://HOST/PATH
  std::string path{};
  std::vector<Parameter> parameters{};
};
// Also accepts the bytes that a URL must not contain, because curl sends a lock name as it is typed.
[[nodiscard]] Target ParseTarget(absl::string_view text);

// Each returns nullopt if a % is not followed by two hexadecimal digits. A + is a space in a query,
// as browsers and URL libraries write it, but not in a path.
[[nodiscard]] std::optional<std::string> DecodePath(absl::string_view text);
[[nodiscard]] std::optional<std::string> DecodeQueryPart(absl::string_view text);

// Encodes `text` for a URL: every byte except letters, digits and a few safe characters becomes
// %NN.
[[nodiscard]] std::string PercentEncode(absl::string_view text);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_URL_H_
