#include "server/node/clients/history/watch_requests.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/limits.h"

namespace lockd::node {
namespace {

// An estimate for the TurnBudget, for each byte of WatchLimits::turn_bytes_max.
constexpr size_t kWatchByteInstructions = 14;

// Returns why the request is invalid, or "" if it is valid.
std::string Fault(const pb::WatchRequest& wire) {
  if (!wire.name().empty() && !wire.prefix().empty())
    return "specify either a name or a prefix, not both";
  const size_t bytes = std::max(wire.name().size(), wire.prefix().size());
  if (bytes > kLockNameBytesMax) {
    return absl::StrCat("name or prefix has ", bytes, " bytes, must be in 0..", kLockNameBytesMax);
  }
  if (wire.wait_ms() > kWatchWaitMsMax) {
    return absl::StrCat("wait_ms is ", wire.wait_ms(), ", must be in 0..", kWatchWaitMsMax);
  }
  if (wire.after_index() > kIdMax) {
    return absl::StrCat("after_index is ", wire.after_index(), ", must be in 0..", kIdMax);
  }
  return {};
}

}  // namespace

void WatchRequests::On(const RequestRef& request, const pb::WatchRequest& wire) {
  if (const std::string fault = Fault(wire); !fault.empty()) {
    links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, fault);
  } else if (context_.is_loading || formation_.is_forming()) {
    links_.ReplyNotServing(request);
  } else if (const absl::string_view excess = watches_.Add(request, wire); !excess.empty()) {
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED, excess,
                      context_.options.retry_after_ms);
  }
}

void WatchRequests::OnTime(LocalTime now) {
  if (watches_.NextWakeup() <= now && context_.budget.Allows(Work::kWatches)) SendReplies(now);
  context_.metrics.Set("watches", watches_.count());
}

void WatchRequests::SendReplies(LocalTime now) {
  for (Watches::Answer& answer : watches_.OnTime(now)) {
    const Need::Of of = answer.filter.is_prefix ? Need::Of::kAllNames : Need::Of::kName;
    if (!gate_.Allows(answer.request, {of, Verb::kWatch, answer.filter.text})) continue;
    FillStamp(context_, answer.reply.mutable_stamp());
    links_.Reply(answer.request, answer.reply);
  }
  context_.budget.Spend(kWatchByteInstructions * watches_.spent_bytes());
}

}  // namespace lockd::node
