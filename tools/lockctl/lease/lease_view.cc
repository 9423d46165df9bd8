#include "tools/lockctl/lease/lease_view.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/hold_end.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

Json TicketJson(const LeaseRecord& lease) {
  Json json = GrantJson(lease.claims, lease.token, lease.session_id);
  json["fence_floor"] = absl::StrCat(lease.fence_floor);
  json["previous"] = std::string(ToString(lease.previous));
  return json;
}

Json HandleJson(const LeaseRecord& lease) {
  Json json;
  for (const char* const key : {"lock_id", "lock_ids", "token", "fence_floor", "previous"}) {
    json[key] = nullptr;
  }
  json["session_id"] = absl::StrCat(lease.session_id);
  return json;
}

}  // namespace

std::string LeaseJson(const LeaseRecord& lease, BootClock::time_point valid_until) {
  const auto valid = std::chrono::floor<std::chrono::milliseconds>(valid_until - BootClock::now());
  Json json = lease.claims.empty() ? HandleJson(lease) : TicketJson(lease);
  json["ttl_ms"] = lease.ttl.count();
  json["valid_ms"] = std::max<int64_t>(valid.count(), 0);
  return json.dump();
}

std::string ShownLease(const LeaseRecord& lease) {
  if (lease.claims.empty()) return absl::StrCat("the lock of session ", lease.session_id);
  return absl::StrCat(ShownNames(lease.claims), " (token ", lease.token, ")");
}

int ReportLeaseFailure(const char* verb, const LeaseRecord& lease, const absl::Status& failure) {
  const std::string what = absl::StrCat(ShownLease(lease), ": ", EscapeName(failure.message()));
  if (absl::IsNotFound(failure)) {
    PrintMessage(absl::StrCat("lost ", what));
    return kExitLockLost;
  }
  PrintMessage(absl::StrCat("cannot ", verb, " ", what));
  return absl::IsPermissionDenied(failure) ? kExitRefused : kExitFailure;
}

}  // namespace lockd::lockctl
