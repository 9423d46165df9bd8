// Each condition tests a temporary result, and so would run its work without the lock. The test
// client/dropped_lock_warnings compiles this file and expects a warning for each.
#include <utility>

#include <lockd/blocking_client.h>

void WorkWithoutTheLock(const lockd::BlockingSession& session, void (&work)()) {
  // NOLINTBEGIN(clang-diagnostic-deprecated-declarations): the warnings are the point.
  if (session.Acquire("a").granted()) work();
  if (session.Acquire("a")) work();
  // NOLINTEND(clang-diagnostic-deprecated-declarations)
}

// This is correct, and must not cause a warning.
absl::Status Report(lockd::AcquireResult result) {
  return std::move(result).ToStatus();
}
