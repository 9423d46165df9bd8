// Each mistake in this file would run work without the intended lock. The test
// client/dropped_lock_warnings compiles the file and expects a warning for each.
#include <utility>

#include <lockd/blocking_client.h>

void WorkWithoutTheLock(const lockd::BlockingSession& session, void (&work)()) {
  // NOLINTBEGIN(clang-diagnostic-deprecated-declarations): the warnings are the point.
  if (session.Acquire("a").granted()) work();
  if (session.Acquire("a")) work();
  // NOLINTEND(clang-diagnostic-deprecated-declarations)
}

lockd::AcquireResult MistakeARangeForTwoNames(const lockd::BlockingSession& session, char** argv,
                                              void (*done)(lockd::AcquireResult)) {
  // NOLINTBEGIN(clang-diagnostic-deprecated-declarations): the warnings are the point.
  session.async().Acquire({argv[1], argv[2]}, {}, done);
  return session.Acquire({argv[1], argv[2]});
  // NOLINTEND(clang-diagnostic-deprecated-declarations)
}

// This is correct, and must not cause a warning.
absl::Status Report(lockd::AcquireResult result) {
  return std::move(result).ToStatus();
}
