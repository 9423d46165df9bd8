#include <lockd/outcomes.h>

namespace lockd {

absl::string_view ToString(AcquireStatus status) {
  switch (status) {
    case AcquireStatus::kGranted:
      return "granted";
    case AcquireStatus::kBusy:
      return "busy";
    case AcquireStatus::kTimedOut:
      return "timed out";
    case AcquireStatus::kCancelled:
      return "cancelled";
    case AcquireStatus::kUnavailable:
      return "unavailable";
    case AcquireStatus::kSessionLost:
      return "session lost";
    case AcquireStatus::kLimit:
      return "limit reached";
    case AcquireStatus::kDenied:
      return "permission denied";
    case AcquireStatus::kInvalid:
      return "invalid";
    case AcquireStatus::kDeadlock:
      return "deadlock";
  }
  return "?";
}

absl::string_view ToString(ReleaseStatus status) {
  switch (status) {
    case ReleaseStatus::kReleased:
      return "released";
    case ReleaseStatus::kNotHeld:
      return "not held";
    case ReleaseStatus::kUnavailable:
      return "unavailable";
    case ReleaseStatus::kSessionLost:
      return "session lost";
  }
  return "?";
}

absl::string_view ToString(SetValueStatus status) {
  switch (status) {
    case SetValueStatus::kDone:
      return "done";
    case SetValueStatus::kNotHeld:
      return "not held";
    case SetValueStatus::kLimit:
      return "limit reached";
    case SetValueStatus::kUnavailable:
      return "unavailable";
    case SetValueStatus::kSessionLost:
      return "session lost";
    case SetValueStatus::kCancelled:
      return "cancelled";
  }
  return "?";
}

absl::string_view ToString(ConvertStatus status) {
  switch (status) {
    case ConvertStatus::kConverted:
      return "converted";
    case ConvertStatus::kBusy:
      return "busy";
    case ConvertStatus::kTimedOut:
      return "timed out";
    case ConvertStatus::kCancelled:
      return "cancelled";
    case ConvertStatus::kDeadlock:
      return "another holder is also upgrading; release the lock and try again";
    case ConvertStatus::kNoHold:
      return "not held";
    case ConvertStatus::kUnavailable:
      return "unavailable";
    case ConvertStatus::kSessionLost:
      return "session lost";
    case ConvertStatus::kLimit:
      return "limit reached";
    case ConvertStatus::kDenied:
      return "permission denied";
    case ConvertStatus::kInvalid:
      return "invalid";
  }
  return "?";
}

absl::string_view ToString(SessionState state) {
  switch (state) {
    case SessionState::kOpening:
      return "opening";
    case SessionState::kHealthy:
      return "healthy";
    case SessionState::kJeopardy:
      return "in jeopardy";
    case SessionState::kClosing:
      return "closing";
    case SessionState::kClosed:
      return "closed";
    case SessionState::kLost:
      return "lost";
    case SessionState::kOpenFailed:
      return "open failed";
  }
  return "?";
}

}  // namespace lockd
