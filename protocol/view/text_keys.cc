#include "protocol/view/text_keys.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"

namespace lockd {
namespace {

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
