#include "client/c/outcome.h"

#include <pthread.h>

#include <array>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <optional>

#include "client/net/uncancellable.h"
#include "protocol/base/check.h"

namespace lockd::c {
namespace {

// Indexed by status.
constexpr std::array kStatusNames = {
    "ok",      "busy",     "timed out",         "cancelled", "unavailable", "lost", "limit reached",
    "invalid", "deadlock", "permission denied", "closed",    "system error"};
static_assert(kStatusNames.size() == LOCKD_SYSTEM + 1);

// A thread_local string would be destroyed before the handlers of atexit, which may make calls.
const std::optional<pthread_key_t>& LastErrorKey() {
  static const std::optional<pthread_key_t> key = [] {
    pthread_key_t created{};
    return pthread_key_create(&created, &std::free) == 0 ? std::optional(created) : std::nullopt;
  }();
  return key;
}

// Without memory, the thread has no message.
void SetLastError(const char* function, const char* message) {
  const std::optional<pthread_key_t>& key = LastErrorKey();
  if (!key.has_value()) return;
  const size_t size = std::strlen(function) + std::strlen(message) + sizeof(": ");
  char* const text = static_cast<char*>(std::malloc(size));
  if (text != nullptr) std::snprintf(text, size, "%s: %s", function, message);
  void* const old = pthread_getspecific(*key);
  std::free(pthread_setspecific(*key, text) == 0 ? old : text);
}

}  // namespace

lockd_status StatusOf(AcquireStatus status) {
  switch (status) {
    case AcquireStatus::kGranted:
      return LOCKD_OK;
    case AcquireStatus::kBusy:
      return LOCKD_BUSY;
    case AcquireStatus::kTimedOut:
      return LOCKD_TIMED_OUT;
    case AcquireStatus::kCancelled:
      return LOCKD_CANCELLED;
    case AcquireStatus::kUnavailable:
    case AcquireStatus::kSessionLost:  // and no new session can continue the wait
      return LOCKD_UNAVAILABLE;
    case AcquireStatus::kLimit:
      return LOCKD_LIMIT;
    case AcquireStatus::kInvalid:
      return LOCKD_INVALID;
    case AcquireStatus::kDeadlock:
      return LOCKD_DEADLOCK;
    case AcquireStatus::kDenied:
      return LOCKD_DENIED;
  }
  LOCKD_UNREACHABLE("acquire status ", static_cast<int>(status));
}

lockd_status StatusOf(ConvertStatus status) {
  switch (status) {
    case ConvertStatus::kConverted:
      return LOCKD_OK;
    case ConvertStatus::kBusy:
      return LOCKD_BUSY;
    case ConvertStatus::kTimedOut:
      return LOCKD_TIMED_OUT;
    case ConvertStatus::kCancelled:
      return LOCKD_CANCELLED;
    case ConvertStatus::kDeadlock:
      return LOCKD_DEADLOCK;
    case ConvertStatus::kNoHold:
    case ConvertStatus::kSessionLost:
      return LOCKD_LOST;
    case ConvertStatus::kUnavailable:
      return LOCKD_UNAVAILABLE;
    case ConvertStatus::kLimit:
      return LOCKD_LIMIT;
    case ConvertStatus::kInvalid:
      return LOCKD_INVALID;
    case ConvertStatus::kDenied:
      return LOCKD_DENIED;
  }
  LOCKD_UNREACHABLE("convert status ", static_cast<int>(status));
}

const char* NameOf(lockd_status status) {
  const auto index = static_cast<size_t>(status);
  return index < kStatusNames.size() ? kStatusNames[index] : "unknown status";
}

lockd_status RunCall(const char* function, absl::FunctionRef<Outcome()> body) {
  const client::Uncancellable uncancellable;
  lockd_status status = LOCKD_SYSTEM;
  try {
    const Outcome outcome = body();
    status = outcome.status;
    if (!outcome.ok()) {
      SetLastError(function, outcome.message.empty() ? NameOf(status) : outcome.message.c_str());
    }
  } catch (const std::exception& error) {
    SetLastError(function, error.what());
  }
  return status;
}

const char* LastError() {
  const std::optional<pthread_key_t>& key = LastErrorKey();
  const void* const text = key.has_value() ? pthread_getspecific(*key) : nullptr;
  return text == nullptr ? "" : static_cast<const char*>(text);
}

}  // namespace lockd::c
