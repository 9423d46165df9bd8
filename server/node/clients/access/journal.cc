#include "server/node/clients/access/journal.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "server/node/clients/access/message_fields.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// Returns true for requests that clients repeat automatically, which would flood the logs.
bool IsRoutine(Opcode opcode, const google::protobuf::Message& wire) {
  if (opcode == Opcode::kReadSnapshot) {
    return static_cast<const pb::ReadSnapshotRequest&>(wire).offset() != 0;
  }
  return opcode == Opcode::kKeepAlive || opcode == Opcode::kPing || opcode == Opcode::kStatus ||
         opcode == Opcode::kWatch || opcode == Opcode::kWhoAmI;
}

}  // namespace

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
  if (line.is_audited) Audit(kind, std::move(line.fields));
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
