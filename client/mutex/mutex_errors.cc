#include "client/mutex/mutex_errors.h"

#include <array>
#include <chrono>
#include <system_error>

#include <lockd/detail/timed_lockable.h>
#include <lockd/lock_error.h>
#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/net/background_loop.h"
#include "client/net/pause.h"

namespace lockd::internal {
namespace {

// This has no destructor, because the destructors of static objects may still lock a mutex.
struct LastFailure {
  AcquireStatus status = AcquireStatus::kGranted;
  std::array<char, 1024> message{};
};
thread_local constinit LastFailure last_failure;

std::errc ErrorCodeOf(AcquireStatus status) {
  switch (status) {
    case AcquireStatus::kBusy:
      return std::errc::device_or_resource_busy;
    case AcquireStatus::kTimedOut:
      return std::errc::timed_out;
    case AcquireStatus::kCancelled:
      return std::errc::operation_canceled;
    case AcquireStatus::kUnavailable:
      return std::errc::host_unreachable;
    case AcquireStatus::kSessionLost:
      return std::errc::connection_aborted;
    case AcquireStatus::kInvalid:
      return std::errc::invalid_argument;
    case AcquireStatus::kDeadlock:
      return std::errc::resource_deadlock_would_occur;
    case AcquireStatus::kDenied:
      return std::errc::permission_denied;
    case AcquireStatus::kLimit:
    case AcquireStatus::kGranted:
      break;
  }
  return std::errc::resource_unavailable_try_again;
}

}  // namespace

AcquireResult AlreadyOwned() {
  return ResultOf(AcquireStatus::kDeadlock,
                  "this thread already owns the mutex; unlock it first, even if its hold is lost, "
                  "or call hand_on() if another thread will");
}

AcquireStatus RecordStatus(const AcquireResult& result) {
  if (!result.granted()) {
    auto& message = last_failure.message;
    message[result.message.copy(message.data(), message.size() - 1)] = '\0';
    last_failure.status = result.status;
  }
  return result.status;
}

bool GrantedOrThrow(const AcquireResult& result, const std::stop_token& stop) {
  if (RecordStatus(result) == AcquireStatus::kGranted) return true;
  // exit() has destroyed the client under this thread, and an uncaught exception would turn that exit
  // into an abort. The pause has a limit, because a later destructor may join the thread.
  if (result.message == kClientEnded && ExitToken().stop_requested() && !IsRunningExit()) {
    client::PauseFor(std::chrono::seconds(10), stop);
    if (stop.stop_requested()) return false;
  }
  if (result.status == AcquireStatus::kCancelled && stop.stop_requested()) return false;
  throw std::system_error(std::make_error_code(ErrorCodeOf(result.status)),
                          result.ToStatus().ToString());
}

}  // namespace lockd::internal

absl::Status lockd::LastLockError() {
  const internal::LastFailure& failure = internal::last_failure;
  return internal::ResultOf(failure.status, failure.message.data()).ToStatus();
}
