// Scheduled jobs as JSON, for lockctl and the web UI.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_JOB_JSON_H_
#define LOCKD_PROTOCOL_VIEW_JOB_JSON_H_

#include <cstdint>

#include "protocol/view/jobs.h"
#include "protocol/view/json.h"

namespace lockd {

// The last two arguments are those of ScheduledJob::StateAt.
[[nodiscard]] Json ToJson(const ScheduledJob& job, int64_t now, int64_t within_ms = 0);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_JOB_JSON_H_
