#include "client/c/c_client.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "client/api/blocking_call.h"
#include "client/mutex/lock_deadline.h"
#include "protocol/base/blocked_signals.h"

namespace lockd::c {
namespace {

// Callbacks run with the signal mask of the thread that creates the client.
std::unique_ptr<BlockingClient> StartWithoutSignals(ClientOptions options) {
  const BlockedSignals blocked;
  return std::make_unique<BlockingClient>(std::move(options));
}

}  // namespace

CClient::CClient(ClientOptions options)
    : client_(StartWithoutSignals(std::move(options))), sessions_(*client_) {}

Outcome CClient::CheckOptions() const {
  const absl::Status& status = sessions_.source()->shared()->options_status;
  return {status.ok() ? LOCKD_OK : LOCKD_INVALID, std::string(status.message())};
}

Outcome CClient::Connect(const std::stop_token& stop) {
  const AcquireResult opened =
      internal::WaitForLock(sessions_.source(), {.claims = {}, .options = {.wait = kTry}},
                            {.only_opens = true}, stop)
          .acquired;
  return opened.granted() ? Outcome() : FailureOf(opened);
}

Outcome CClient::Acquire(const LockRequest& request, const std::stop_token& stop,
                         std::shared_ptr<CLock>* lock) {
  const internal::LockDeadline deadline(request.options.wait, stop);
  ClusterId cluster;
  AcquireResult result = sessions_.Acquire(request, deadline, &cluster);
  if (!result.granted()) return FailureOf(result);
  if (request.options.max_hold.count() != 0 && !result.lock.held()) {
    return {LOCKD_LOST, std::string(result.lock.ToStatus().message())};
  }
  *lock = std::make_shared<CLock>(sessions_, std::move(result.lock));
  return {};
}

void CClient::Close() {
  is_closed_ = true;
  client_.reset();
}

Outcome CClient::FailureOf(const AcquireResult& result) const {
  if (is_closed_) return {LOCKD_CLOSED, "the client was closed during the call"};
  // The cluster detects cycles only with LockRequest::waited_for_by, which the C API does not set.
  if (result.status == AcquireStatus::kDeadlock) return {LOCKD_DEADLOCK, kOwnLockBlocks};
  return {StatusOf(result.status), std::string(result.ToStatus().message())};
}

}  // namespace lockd::c
