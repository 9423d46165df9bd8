#include "protocol/view/job_json.h"

#include <optional>
#include <string>

#include "protocol/base/text.h"
#include "protocol/view/text_keys.h"

namespace lockd {
namespace {

Json JobRunToJson(const std::optional<ScheduledJob::Run>& run) {
  if (!run) return nullptr;
  return {{"period", EscapeName(run->key)}, {"timestamp", run->marker.timestamp}};
}

}  // namespace

Json ToJson(const ScheduledJob& job, int64_t now, int64_t within_ms) {
  return WithTextKeys({{"lock_id", EscapeName(job.name)},
                       {"state", std::string(ToString(job.StateAt(now, within_ms)))},
                       {"last_success", JobRunToJson(job.last_success)},
                       {"last_failure", JobRunToJson(job.last_failure)},
                       {"deadline", NumberOrNull(job.Deadline(within_ms))}});
}

}  // namespace lockd
