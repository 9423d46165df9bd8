#include "client/session/link/session_timeouts.h"

#include <algorithm>

#include "client/session/link/timers.h"
#include "protocol/base/time.h"
#include "protocol/limits.h"

namespace lockd::client {

SessionTimeouts::SessionTimeouts(const SessionConfig& config) {
  // The limit prevents overflows. A longer duration is practically infinite.
  const int64_t ttl_ms = std::min(config.ttl_ms, kDurationMsMax);
  const int64_t grace_ms = std::min(config.grace_ms, kDurationMsMax);
  const int64_t connect_ms_max = std::min(config.connect_timeout_ms, kDurationMsMax);
  const int64_t window_ms = grace_ms > 0 ? std::min(ttl_ms, grace_ms) : ttl_ms;
  const int64_t base_timeout_ms = std::clamp<int64_t>(ttl_ms / 4, 250, 2'000);

  keep_alive_ns = ttl_ms * kNanosPerMilli / 3;
  if (config.keep_alive_ms > 0 && config.keep_alive_ms < ttl_ms / 3) {
    keep_alive_ns = config.keep_alive_ms * kNanosPerMilli;
  }
  grace_ping_ns = grace_ms / 10 * kNanosPerMilli;
  quiet_ping_ns = std::clamp<int64_t>(window_ms / 10, 100, 500) * kNanosPerMilli;
  silence_ns = std::clamp<int64_t>(window_ms / 6, 250, 500) * kNanosPerMilli;
  silence_ns_max = base_timeout_ms * kNanosPerMilli;
  answer_ns = 3 * base_timeout_ms * kNanosPerMilli;
  member_patience_ns = std::min<int64_t>(window_ms * 2 / 5, kMemberPatienceMsMax) * kNanosPerMilli;
  spare_patience_ns = std::min<int64_t>(window_ms / 10, kOverdueMs) * kNanosPerMilli;
  standby_busy_ns = std::min(window_ms / 10, connect_ms_max) * kNanosPerMilli;
  standby_ping_ns = std::clamp<int64_t>(window_ms / 10, 100, 5'000) * kNanosPerMilli;
  standby_silence_ns = std::min(window_ms / 20, base_timeout_ms) * kNanosPerMilli;
}

}  // namespace lockd::client
