// Helpers for the JSON of lockctl and of a node's HTTP port. Keys keep their insertion order, and a
// value that does not apply is null.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_JSON_H_
#define LOCKD_PROTOCOL_VIEW_JSON_H_

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

namespace lockd {

// Keeps the order in which keys are set.
using Json = nlohmann::ordered_json;

inline Json TextOrNull(bool applies, std::string text) {
  return applies ? Json(std::move(text)) : Json(nullptr);
}
inline Json NumberOrNull(bool applies, int64_t number) {
  return applies ? Json(number) : Json(nullptr);
}
inline Json NumberOrNull(const std::optional<int64_t>& number) {
  return NumberOrNull(number.has_value(), number.value_or(0));
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_JSON_H_
