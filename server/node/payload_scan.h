// ScanPayload: finds requests that would be expensive to parse, without allocating memory.
//
// A frame has room for 32,000 empty nested messages or unknown fields, and the parser allocates
// each of them. No valid request comes close to that.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PAYLOAD_SCAN_H_
#define LOCKD_SERVER_NODE_PAYLOAD_SCAN_H_

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd::node {

// A smaller payload cannot have too many fields.
inline constexpr size_t kScannedPayloadBytesMin = 8 * 1'024;

enum class PayloadScan : uint8_t { kParsable, kMalformed, kTooManyFields };

// Walks the fields of a serialized message of this type. The parser may still refuse a payload that
// is kParsable.
[[nodiscard]] PayloadScan ScanPayload(absl::string_view payload,
                                      const google::protobuf::Descriptor& type);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PAYLOAD_SCAN_H_
