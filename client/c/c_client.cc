#include "client/c/c_client.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "client/api/blocking_call.h"
#include "client/api/lock_deadline.h"
#include "client/api/process_exit.h"
#include "protocol/base/blocked_signals.h"

namespace lockd::c {
namespace {

// Callbacks run with the signal mask of the thread that creates the client.
std::unique_ptr<BlockingClient> StartWithoutSignals(ClientOptions options) {
  const BlockedSignals blocked;
  return std::make_unique<BlockingClient>(std::move(options));
}

}  // namespace

CClient::CClient(ClientOptions options, SessionOptions session_options)
    : client_(StartWithoutSignals(std::move(options))),
      sessions_(internal::SessionSource::Of(*client_, std::move(session_options))) {}

Outcome CClient::CheckOptions() const {
  const absl::Status& status = sessions_->client_options_status();
  return {status.ok() ? LOCKD_OK : LOCKD_INVALID, std::string(status.message())};
}

Outcome CClient::Connect(const std::stop_token& stop) {
  const AcquireResult opened = sessions_->Open(internal::LockDeadline(kTry, stop));
  return opened.granted() ? Outcome() : FailureOf(opened);
}

Outcome CClient::Acquire(const LockRequest& request, const std::stop_token& stop,
                         std::shared_ptr<CLock>* lock) {
  const internal::LockDeadline deadline(request.options.wait, stop);
  ClusterId cluster;
  for (;;) {
    AcquireResult result = sessions_->Acquire(request, deadline, &cluster);
    if (!result.granted()) return FailureOf(result);
    if (result.lock.held()) {
      *lock = std::make_shared<CLock>(sessions_, std::move(result.lock));
      return {};
    }
    // The grant has ended already, for example during a pause of the process. With a maximum hold
    // time, every further grant might end the same way.
    if (request.options.max_hold.count() != 0) {
      return {LOCKD_LOST, std::string(result.lock.ToStatus().message())};
    }
    if (deadline.has_passed()) return FailureOf(internal::ResultOf(deadline.missed_status()));
  }
}

void CClient::Close() {
  is_closed_ = true;
  // During exit(), the destructor would keep the locks, but the program has asked for their end.
  if (internal::IsRunningExit()) {
    const BlockingSession session = sessions_->LastSession();
    if (session.async()) session.async().Close([](const absl::Status&) {});
  }
  client_.reset();
}

Outcome CClient::FailureOf(const AcquireResult& result) const {
  if (is_closed_) return {LOCKD_CLOSED, "the client was closed during the call"};
  // The cluster detects cycles only with LockRequest::waited_for_by, which the C API does not set.
  if (result.status == AcquireStatus::kDeadlock) return {LOCKD_DEADLOCK, kOwnLockBlocks};
  return {StatusOf(result.status), result.message};
}

}  // namespace lockd::c
