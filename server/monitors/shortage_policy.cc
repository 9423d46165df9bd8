#include "server/monitors/shortage_policy.h"

#include <system_error>

#include "absl/strings/str_cat.h"
#include "protocol/base/shortage.h"
#include "server/logging/log.h"

namespace lockd {

void ShortagePolicy::OnStarted() {
  const MutexLock lock(&mutex_);
  start_wait_left_.reset();
}

void ShortagePolicy::OnStopping() {
  const MutexLock lock(&mutex_);
  is_stopping_ = true;
  stop_requested_.NotifyAll();
}

bool ShortagePolicy::Wait(int error, const std::string& path) {
  constexpr std::chrono::milliseconds kPause{100};
  const std::string cause = absl::StrCat(path, ": ", std::generic_category().message(error));
  const MutexLock lock(&mutex_);
  if (!start_wait_left_ && IsOutOfSpace(error)) return false;
  if (is_stopping_ || start_wait_left_.value_or(kPause) < kPause) {
    give_up_(cause + "; free the resource, and restart lockd");
  }
  if (start_wait_left_) *start_wait_left_ -= kPause;
  const auto now = std::chrono::steady_clock::now();
  if (now >= next_warning_at_) {
    next_warning_at_ = now + std::chrono::minutes(1);
    LogWarning(cause + "; retrying");
  }
  stop_requested_.WaitUntil(&mutex_, now + kPause);
  return true;
}

}  // namespace lockd
