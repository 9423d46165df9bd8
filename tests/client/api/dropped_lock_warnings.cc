// Each mistake in this file would run work without the intended lock. The test
// client/dropped_lock_warnings compiles the file and expects a warning for each.
#include <utility>

#include <lockd/blocking_client.h>

void WorkWithoutTheLock(const lockd::BlockingSession& session, void (&work)()) {
  // NOLINTBEGIN(clang-diagnostic-deprecated-declarations): the warnings are the point.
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

// Released programs use the following forms, so they must compile without a warning.
#pragma GCC diagnostic error "-Wdeprecated-declarations"

bool IsFree(const lockd::BlockingSession& session) {
  return session.Acquire("a").granted();
}

bool IsGranted(const lockd::AcquireResult& result) {
  const auto deduced = &lockd::AcquireResult::granted;
  const auto cast =
      static_cast<bool (lockd::AcquireResult::*)() const>(&lockd::AcquireResult::granted);
  return result && (result.*deduced)() && (result.*cast)();
}

absl::Status Report(lockd::AcquireResult result) {
  return std::move(result).ToStatus();
}
