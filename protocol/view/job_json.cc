#include "protocol/view/job_json.h"

#include <optional>
#include <string>

#include "protocol/base/text.h"
#include "protocol/view/text_keys.h"

namespace lockd {
namespace {

Json JobRunToJson(const std::optional<ScheduledJob::Run>& run) {
  if (!run) return nullptr;
  return WithTextKeys({{"period", EscapeName(run->key)},
                       {"timestamp", run->marker.timestamp},
                       {"owner_id", EscapeName(run->marker.owner_id)}});
}

Json JobHolderToJson(const std::optional<JobLock::Holder>& holder) {
  if (!holder) return nullptr;
  return WithTextKeys(
      {{"timestamp", holder->timestamp}, {"owner_id", EscapeName(holder->owner_id)}});
}

}  // namespace

Json ToJson(const ScheduledJob& job, int64_t now, int64_t within_ms) {
  return WithTextKeys({{"lock_id", EscapeName(job.name)},
                       {"state", std::string(ToString(job.StateAt(now, within_ms)))},
                       {"last_success", JobRunToJson(job.last_success)},
                       {"last_failure", JobRunToJson(job.last_failure)},
                       {"deadline", NumberOrNull(job.Deadline(within_ms))},
                       {"running", JobHolderToJson(job.lock.holder)}});
}

}  // namespace lockd
