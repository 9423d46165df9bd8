#include "server/node/clients/request_router.h"

#include <google/protobuf/io/coded_stream.h>

namespace lockd::node {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// A nested message or an unknown field costs this many units, and any other field costs 1. The
// largest policy chunk and the longest reconcile stay within the total.
constexpr int64_t kCostlyFieldUnits = 4;
constexpr int64_t kFieldUnitsMax = 16'384;
static_assert(kScannedPayloadBytesMin / 2 * kCostlyFieldUnits <= kFieldUnitsMax);

enum class WireType : uint32_t { kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5 };

// The parser keeps a field with an unexpected wire type as an unknown field.
bool IsKnownField(const FieldDescriptor* field, WireType wire_type) {
  if (field == nullptr) return false;
  switch (field->type()) {
    case FieldDescriptor::TYPE_MESSAGE:
    case FieldDescriptor::TYPE_BYTES:
      return wire_type == WireType::kDelimited;
    case FieldDescriptor::TYPE_FIXED64:
      return wire_type == WireType::kFixed64;
    default:
      return wire_type == WireType::kVarint;
  }
}

// Reads the value of a field, and sets `content` if it is delimited. Returns false if the value is
// truncated, or is a group, which lockd's messages never have.
bool ReadFieldValue(absl::string_view payload, WireType wire_type,
                    google::protobuf::io::CodedInputStream* input, absl::string_view* content) {
  uint64_t number = 0;
  switch (wire_type) {
    case WireType::kVarint:
      return input->ReadVarint64(&number);
    case WireType::kFixed64:
      return input->Skip(8);
    case WireType::kFixed32:
      return input->Skip(4);
    case WireType::kDelimited:
      if (!input->ReadVarint64(&number) || number > payload.size()) return false;
      *content = payload.substr(static_cast<size_t>(input->CurrentPosition()), number);
      return input->Skip(static_cast<int>(number));
  }
  return false;
}

// The depth is bounded, because no message of lock.proto contains itself.
PayloadScan ScanFields(absl::string_view payload, const Descriptor& type, int64_t* units) {
  const auto bytes = static_cast<int>(payload.size());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(payload.data()),
                                               bytes);
  while (input.CurrentPosition() < bytes) {
    const uint32_t tag = input.ReadTag();
    const auto wire_type = static_cast<WireType>(tag & 7);
    absl::string_view content;
    if (tag == 0 || !ReadFieldValue(payload, wire_type, &input, &content)) {
      return PayloadScan::kMalformed;
    }
    const FieldDescriptor* const field = type.FindFieldByNumber(static_cast<int>(tag >> 3));
    const bool is_known = IsKnownField(field, wire_type);
    const Descriptor* const nested = is_known ? field->message_type() : nullptr;
    *units += is_known && nested == nullptr ? 1 : kCostlyFieldUnits;
    if (*units > kFieldUnitsMax) return PayloadScan::kTooManyFields;
    if (nested == nullptr || content.empty()) continue;
    const PayloadScan result = ScanFields(content, *nested, units);
    if (result != PayloadScan::kParsable) return result;
  }
  return PayloadScan::kParsable;
}

}  // namespace

PayloadScan ScanPayload(absl::string_view payload, const Descriptor& type) {
  int64_t units = 0;
  return ScanFields(payload, type, &units);
}

}  // namespace lockd::node
