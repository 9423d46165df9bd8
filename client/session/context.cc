#include "client/session/context.h"

#include <utility>

#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/client_messages.h"

namespace lockd::client {
namespace {

constexpr int64_t kClusterTimeMsLimit = int64_t{1} << 62;

}  // namespace

SessionContext::SessionContext(SessionConfig the_config)
    : config(std::move(the_config)),
      encoder(std::make_unique<RequestEncoder>()),
      lease(config.ttl_ms, config.grace_ms) {}

SessionContext::~SessionContext() = default;

void SessionContext::FailOpen(OpenStatus status, absl::string_view message) {
  life = Life::kOpenFailed;
  end_message = std::string(message);
  actions.opened = OpenDone{.status = status, .message = end_message};
}

void SessionContext::Lose(absl::string_view message) {
  if (life == Life::kClosing) actions.closed = CloseDone{.acknowledged = false};
  life = Life::kLost;
  end_message = std::string(message);
  actions.session_lost = true;
}

void SessionContext::FinishClose(bool acknowledged) {
  life = Life::kClosed;
  end_message = "closed";
  actions.closed = CloseDone{.acknowledged = acknowledged};
}

void SessionContext::OnEnded(absl::string_view message) {
  if (life == Life::kClosing) {
    FinishClose(true);
  } else if (life == Life::kOpening) {
    FailOpen(OpenStatus::kHasEnded, message);
  } else {
    Lose(message);
  }
}

bool SessionContext::AcceptStamp(const pb::Stamp& stamp) {
  if (stamp.term() < seen_term || stamp.applied_index() < seen_applied_index ||
      stamp.cluster_time_ms() < seen_cluster_time_ms) {
    return false;
  }
  if (!IsId(stamp.term()) || stamp.applied_index() > kIdMax ||
      stamp.cluster_time_ms() >= kClusterTimeMsLimit) {
    return false;
  }
  seen_term = stamp.term();
  seen_applied_index = stamp.applied_index();
  seen_cluster_time_ms = stamp.cluster_time_ms();
  return true;
}

}  // namespace lockd::client
