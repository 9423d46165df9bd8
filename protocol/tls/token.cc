#include "protocol/tls/token.h"

#include <openssl/rand.h>
#include <openssl/sha.h>

#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text_file.h"
#include "protocol/limits.h"

namespace lockd::tls {

std::string Sha256(absl::string_view bytes) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  const unsigned char* const done =
      SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
             reinterpret_cast<unsigned char*>(hash.data()));
  LOCKD_CHECK(done != nullptr, "OpenSSL has no SHA-256");
  return hash;
}

std::string DrawToken() {
  constexpr int kRandomBytes = 32;
  std::string bytes(kRandomBytes, '\0');
  const int drawn = RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), kRandomBytes);
  LOCKD_CHECK(drawn == 1, "OpenSSL has no random bytes");
  return absl::BytesToHexString(bytes);
}

absl::StatusOr<std::string> ReadTokenFile(const std::string& path) {
  absl::Status found = CheckSecretPath("the token file (--token-file or LOCKD_TOKEN_FILE)", path);
  if (!found.ok()) return found;
  const absl::StatusOr<std::string> bytes = ReadSmallFile("token file", path);
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string> text = AsciiText(*bytes);
  if (!text.has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the token in ", path, " is not ASCII text, saved as UTF-8 or UTF-16"));
  }
  std::string token(absl::StripAsciiWhitespace(*text));
  if (token.size() < kTokenBytesMin || token.size() > kTokenBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the token in ", path, " has ", token.size(), " bytes; allowed: ", kTokenBytesMin, "..",
        kTokenBytesMax, " (create one with lockctl policy token)"));
  }
  return token;
}

}  // namespace lockd::tls
