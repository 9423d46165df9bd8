// Writes and reads single Protocol Buffers fields in place, because the generated classes would
// allocate for each message.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DRIVERS_PROTO_FIELDS_H_
#define LOCKD_TESTS_BENCH_COMPARE_DRIVERS_PROTO_FIELDS_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace lockd::compare {

inline void PutVarint(std::string& to, uint64_t value) {
  for (; value >= 0x80; value >>= 7) to.push_back(static_cast<char>(value | 0x80));
  to.push_back(static_cast<char>(value));
}

inline void PutNumber(std::string& to, int field, uint64_t value) {
  if (value == 0) return;
  PutVarint(to, static_cast<uint64_t>(field) << 3);
  PutVarint(to, value);
}

inline void PutBytes(std::string& to, int field, absl::string_view bytes) {
  PutVarint(to, static_cast<uint64_t>(field) << 3 | 2);
  PutVarint(to, bytes.size());
  to.append(bytes.data(), bytes.size());
}

inline uint64_t TakeVarint(absl::string_view& from) {
  uint64_t value = 0;
  for (int shift = 0; shift < 64 && !from.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(from.front());
    from.remove_prefix(1);
    value |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) break;
  }
  return value;
}

struct ProtoField {
  uint64_t number = 0;
  absl::string_view bytes{};
};

// Returns zero and empty bytes if the message does not have the field.
[[nodiscard]] inline ProtoField FindField(absl::string_view message, int field) {
  while (!message.empty()) {
    const uint64_t tag = TakeVarint(message);
    const uint64_t type = tag & 7;
    ProtoField found;
    if (type == 0) {
      found.number = TakeVarint(message);
    } else {
      const uint64_t size = type == 2 ? TakeVarint(message) : type == 1 ? 8 : 4;
      found.bytes = message.substr(0, size);
      message.remove_prefix(found.bytes.size());
    }
    if (tag >> 3 == static_cast<uint64_t>(field)) return found;
  }
  return {};
}

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DRIVERS_PROTO_FIELDS_H_
