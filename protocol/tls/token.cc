#include "protocol/tls/token.h"

#include <openssl/rand.h>
#include <openssl/sha.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/check.h"
#include "protocol/base/text_file.h"
#include "protocol/limits.h"

namespace lockd::tls {
namespace {

// In any other file, dropping bytes could leave a different token: U+4E00 is a zero and an N.
bool IsEncodingOf(absl::string_view ascii, absl::string_view bytes) {
  std::string little_endian;
  std::string big_endian;
  for (const char letter : ascii) {
    little_endian += {letter, '\0'};
    big_endian += {'\0', letter};
  }
  return absl::StripPrefix(bytes, "\xEF\xBB\xBF") == ascii ||
         absl::StripPrefix(bytes, "\xFF\xFE") == little_endian ||
         absl::StripPrefix(bytes, "\xFE\xFF") == big_endian;
}

}  // namespace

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
  std::string token = AsciiText(*bytes);
  const bool is_whole = IsEncodingOf(token, *bytes);
  absl::StripAsciiWhitespace(&token);
  if (!is_whole || !std::ranges::all_of(token, absl::ascii_isprint)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the token in ", path, " is not one line of ASCII text, saved as UTF-8 or UTF-16"));
  }
  if (token.size() < kTokenBytesMin || token.size() > kTokenBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the token in ", path, " has ", token.size(), " bytes; allowed: ", kTokenBytesMin, "..",
        kTokenBytesMax, " (create one with lockctl policy token)"));
  }
  return token;
}

}  // namespace lockd::tls
