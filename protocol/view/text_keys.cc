#include "protocol/view/text_keys.h"

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"

namespace lockd {
namespace {

// Rejects overlong forms, surrogates and code points above U+10FFFF, as the JSON writer does.
bool IsUtf8(absl::string_view text) {
  constexpr std::array<uint32_t, 5> kSmallestCodeOfLength = {0, 0, 0x80, 0x800, 0x10000};
  while (!text.empty()) {
    const auto first = static_cast<uint8_t>(text.front());
    const auto length = static_cast<size_t>(std::countl_one(first));
    if (length == 0) {
      text.remove_prefix(1);
      continue;
    }
    if (length == 1 || length > 4 || length > text.size()) return false;
    uint32_t code = first & (0x7fU >> length);
    for (const char next : text.substr(1, length - 1)) {
      const auto byte = static_cast<uint8_t>(next);
      if ((byte & 0xc0U) != 0x80) return false;
      code = (code << 6) | (byte & 0x3fU);
    }
    const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    if (code < kSmallestCodeOfLength[length] || code > 0x10ffff || is_surrogate) return false;
    text.remove_prefix(length);
  }
  return true;
}

Json OriginalText(const Json& escaped) {
  if (!escaped.is_string()) return nullptr;
  const absl::StatusOr<std::string> bytes = UnescapeName(escaped.get_ref<const std::string&>());
  return bytes.ok() && IsUtf8(*bytes) ? Json(*bytes) : Json(nullptr);
}

}  // namespace

Json WithTextKeys(Json object) {
  for (const char* const key : {"lock_id", "owner_id", "value"}) {
    const auto escaped = object.find(key);
    if (escaped != object.end()) object.emplace(absl::StrCat(key, "_text"), OriginalText(*escaped));
  }
  return object;
}

}  // namespace lockd
