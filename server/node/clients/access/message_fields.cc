#include "server/node/clients/access/message_fields.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/limits.h"

namespace lockd::node {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// `token` is the fencing token.
constexpr absl::string_view kShownFields[] = {
    "acquire",    "action",     "by",           "feature_level", "grant",    "index",
    "is_now",     "leader_id",  "lock_id",      "mode",          "mutation", "name",
    "node_id",    "owner_id",   "peer_address", "prefix",        "reason",   "result",
    "session_id", "to_node_id", "token",        "token_floor"};

// Converts UNLOCK_RESULT_NOT_HELD to "not_held". The prefix is taken from the enum's first value.
std::string TextOfEnum(const google::protobuf::EnumDescriptor& type, int number) {
  const google::protobuf::EnumValueDescriptor* const value = type.FindValueByNumber(number);
  if (value == nullptr) return absl::StrCat(number);
  return absl::AsciiStrToLower(
      absl::StripPrefix(value->name(), absl::StripSuffix(type.value(0)->name(), "UNSPECIFIED")));
}

std::string TextOfField(const Message& message, const FieldDescriptor* field) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_UINT64:
      return absl::StrCat(reflection.GetUInt64(message, field));
    case FieldDescriptor::CPPTYPE_UINT32:
      return absl::StrCat(reflection.GetUInt32(message, field));
    case FieldDescriptor::CPPTYPE_BOOL:
      return "true";  // false is never listed as set
    case FieldDescriptor::CPPTYPE_ENUM:
      return TextOfEnum(*field->enum_type(), reflection.GetEnumValue(message, field));
    case FieldDescriptor::CPPTYPE_STRING:
      return reflection.GetString(message, field).substr(0, kLockNameBytesMax);
    default:
      return "?";
  }
}

// Returns the message in protobuf text format, on one line.
std::string TextOfMessage(const Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (!printer.PrintToString(message, &text)) return "?";
  absl::StripTrailingAsciiWhitespace(&text);
  return text;
}

void AddPolicy(pb::Policy policy, Fields* fields) {
  for (pb::PolicyToken& token : *policy.mutable_tokens()) token.clear_sha256();
  SetField("policy", TextOfMessage(policy), fields);
}

// Adds new settings or a new policy as one field in protobuf text format, without token hashes.
void AddWholes(const Message& message, Fields* fields) {
  if (const auto* change = dynamic_cast<const pb::ChangeSettingsRequest*>(&message)) {
    SetField("settings", TextOfMessage(*change), fields);
  } else if (const auto* set = dynamic_cast<const pb::SetPolicyRequest*>(&message)) {
    if (set->upload_id() == 0) return AddPolicy(set->policy(), fields);
    SetField("upload_id", absl::StrCat(set->upload_id()), fields);
    SetField("chunk_count", absl::StrCat(set->chunk_count()), fields);
  } else if (const auto* stage = dynamic_cast<const pb::StagePolicyRequest*>(&message)) {
    SetField("upload_id", absl::StrCat(stage->upload_id()), fields);
    SetField("number", absl::StrCat(stage->number()), fields);
    AddPolicy(stage->chunk(), fields);
  }
}

}  // namespace

void SetField(absl::string_view key, std::string value, Fields* fields) {
  const auto known = std::find_if(fields->begin(), fields->end(),
                                  [key](const auto& field) { return field.first == key; });
  if (known == fields->end()) {
    fields->emplace_back(key, std::move(value));
  } else {
    known->second = std::move(value);
  }
}

void AddMessageFields(const Message& message, Fields* fields) {
  std::vector<const FieldDescriptor*> set;
  message.GetReflection()->ListFields(message, &set);
  for (const FieldDescriptor* const field : set) {
    const auto* const key =
        std::find(std::begin(kShownFields), std::end(kShownFields), field->name());
    if (key == std::end(kShownFields) || field->is_repeated()) continue;
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      AddMessageFields(message.GetReflection()->GetMessage(message, field), fields);
    } else {
      SetField(*key == "lock_id" ? "name" : *key, TextOfField(message, field), fields);
    }
  }
  AddWholes(message, fields);
}

}  // namespace lockd::node
