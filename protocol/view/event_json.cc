#include "protocol/view/event_json.h"

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "protocol/view/text_keys.h"

namespace lockd {
namespace {

const char* EventName(LockEventKind kind) {
  switch (kind) {
    case LockEventKind::kState:
      return "state";
    case LockEventKind::kQueued:
      return "queued";
    case LockEventKind::kLeft:
      return "left";
    case LockEventKind::kGranted:
      return "granted";
    case LockEventKind::kConverted:
      return "converted";
    case LockEventKind::kValue:
      return "value";
    case LockEventKind::kReleased:
      return "released";
    case LockEventKind::kEnded:
      return "ended";
  }
  LOCKD_UNREACHABLE("event ", static_cast<int>(kind));
}

}  // namespace

Json ToJson(const LockEvent& event) {
  const bool has_owner = event.kind != LockEventKind::kState || !event.token.is_zero();
  Json json =
      WithTextKeys({{"index", event.index},
                    {"event", EventName(event.kind)},
                    {"lock_id", TextOrNull(!event.lock_id.empty(), EscapeName(event.lock_id))},
                    {"token", TextOrNull(!event.token.is_zero(), absl::StrCat(event.token))},
                    {"mode", TextOrNull(has_owner, std::string(ToString(event.mode)))},
                    {"session_id", TextOrNull(has_owner, absl::StrCat(event.session_id))},
                    {"owner_id", TextOrNull(has_owner, EscapeName(event.owner_id))},
                    {"value", TextOrNull(!event.value.empty(), EscapeName(event.value))},
                    {"reason", TextOrNull(event.kind == LockEventKind::kEnded,
                                          std::string(ToString(event.reason)))},
                    {"permits", NumberOrNull(has_owner && event.mode == LockMode::kPermits,
                                             static_cast<int64_t>(event.permits))},
                    {"ends_entry", event.ends_entry},
                    {"starts_over", event.starts_over}});
  if (event.kind == LockEventKind::kState)
    json["status"] = has_owner ? "held" : event.is_delayed ? "delayed" : "free";
  if (!event.cluster_id.is_zero())
    json["position"] = absl::StrCat(event.index, "@", event.cluster_id);
  return json;
}

}  // namespace lockd
