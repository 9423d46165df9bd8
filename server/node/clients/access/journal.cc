#include "server/node/clients/access/journal.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

constexpr absl::string_view kResultsWithEffect[] = {
    "done", "transferred", "another_leads", "revoked", "freed", "ended", "read"};

// Returns true for requests that clients repeat automatically, which would flood the logs.
bool IsRoutine(Opcode opcode, const google::protobuf::Message& wire) {
  if (opcode == Opcode::kReadSnapshot) {
    return static_cast<const pb::ReadSnapshotRequest&>(wire).offset() != 0;
  }
  return opcode == Opcode::kKeepAlive || opcode == Opcode::kPing || opcode == Opcode::kStatus ||
         opcode == Opcode::kWatch || opcode == Opcode::kWhoAmI;
}

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// `token` is the fencing token.
constexpr absl::string_view kShownFields[] = {
    "acquire",    "action",     "by",           "feature_level", "grant",    "index",
    "is_now",     "leader_id",  "lock_id",      "mode",          "mutation", "name",
    "node_id",    "owner_id",   "peer_address", "prefix",        "reason",   "result",
    "session_id", "to_node_id", "token",        "token_floor"};

// Sets the field with this key, adding it if necessary.
void SetField(absl::string_view key, std::string value, Fields* fields) {
  const auto known = std::find_if(fields->begin(), fields->end(),
                                  [key](const auto& field) { return field.first == key; });
  if (known == fields->end()) {
    fields->emplace_back(key, std::move(value));
  } else {
    known->second = std::move(value);
  }
}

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

void Journal::OnRequestReceived(RequestRef* request, const google::protobuf::Message& wire,
                                Fields who, RequestFlags flags) {
  if (IsRoutine(request->opcode, wire)) return;
  Line line{.fields = std::move(who),
            .is_audited = flags.is_allowed && IsAudited(request->opcode) &&
                          context_.options.audit != AuditLevel::kOff,
            .is_traced = flags.is_traced && MayTraceOneMore()};
  if (!line.is_audited && !line.is_traced) return;
  if (flags.is_allowed) AddMessageFields(wire, &line.fields);  // a denial has its own details
  request->journal_line = last_line_ = NextRequestId(last_line_);
  unanswered_[last_line_] = std::move(line);
}

bool Journal::MayTraceOneMore() {
  if (context_.now >= traces_until_) {
    traces_until_ = context_.now + 1'000 * kNanosPerMilli;
    traces_ = 0;
  }
  if (++traces_ == kTracesPerSecondMax + 1) {
    context_.outbox.Note(
        absl::StrCat("more than ", kTracesPerSecondMax,
                     " requests in this second have a trace id; the rest are not logged"));
  }
  return traces_ <= kTracesPerSecondMax;
}

void Journal::OnAnswer(const RequestRef& request, const google::protobuf::Message& reply) {
  Fields result = {{"result", "done"}};
  AddMessageFields(reply, &result);
  Finish(request, result);
}

void Journal::OnError(const RequestRef& request, pb::ErrorCode code, absl::string_view message) {
  const bool is_open = code == pb::ERROR_CODE_NOT_LEADER || code == pb::ERROR_CODE_UNAVAILABLE;
  Finish(request, {{"result", is_open ? "unknown" : "refused"}, {"error", std::string(message)}});
}

void Journal::Finish(const RequestRef& request, const Fields& result) {
  auto found = unanswered_.extract(request.journal_line);
  if (found.empty()) return;
  Line& line = found.mapped();
  for (const auto& [key, value] : result) SetField(key, value, &line.fields);
  const absl::string_view kind = OpcodeName(request.opcode);
  if (line.is_traced) {
    std::string text(kind);
    for (const auto& [key, value] : line.fields) {
      absl::StrAppend(&text, " ", key, "=", LogValue(value));
    }
    context_.outbox.Note(std::move(text), line.fields);
  }
  if (!line.is_audited) return;
  const std::string& outcome = result.front().second;
  const bool has_failed = std::ranges::count(kResultsWithEffect, outcome) == 0;
  const std::string principal = line.fields.front().second;
  LineLimit& limit = outcome == "unknown" ? unknowns_ : failures_;
  if (!has_failed || limit.Admits(context_.now, principal, &line.fields))
    Audit(kind, std::move(line.fields));
}

void Journal::OnApplied(raft::Index index, absl::string_view changes) {
  if (context_.options.audit == AuditLevel::kOff) return;
  const bool wants_grants = context_.options.audit == AuditLevel::kGrants;
  state::LockChange change;
  while (state::NextLockChange(&changes, &change)) {
    const bool is_end = change.kind == state::LockChangeKind::kEnded;
    const bool is_grant = change.kind == state::LockChangeKind::kGranted ||
                          change.kind == state::LockChangeKind::kConverted;
    const bool is_release = change.kind == state::LockChangeKind::kReleased;
    if (!is_end && !(wants_grants && (is_grant || is_release))) continue;
    Fields fields;
    const absl::string_view principal = context_.database->PrincipalOf(change.session);
    if (!principal.empty()) fields.emplace_back("principal", principal);
    if (!wants_grants && !ends_.Admits(context_.now, principal, &fields)) continue;
    pb::LockEvent event;
    FillEvent(index, change, &event);
    AddMessageFields(event, &fields);
    Audit(is_end ? "ended" : is_release ? "released" : "granted", std::move(fields));
  }
}

void Journal::Audit(absl::string_view event, Fields fields) {
  if (context_.options.audit == AuditLevel::kOff) return;
  fields.emplace(fields.begin(), "event", event);
  context_.outbox.Audit(std::move(fields));
}

}  // namespace lockd::node
