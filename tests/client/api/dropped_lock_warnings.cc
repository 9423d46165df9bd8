// The first function in this file would run work without the intended lock. The test
// client/dropped_lock_warnings compiles the file and expects a warning for each of its calls.
#include <future>
#include <type_traits>
#include <utility>

#include <lockd/blocking_client.h>

// `if (client.Acquire("a")) Work();` does not compile.
static_assert(!std::is_constructible_v<bool, lockd::AcquireResult>);
static_assert(std::is_constructible_v<bool, const lockd::AcquireResult&>);

void DropResults(lockd::BlockingClient& client, const lockd::DistributedLock& lock,
                 std::future<lockd::AcquireResult>& pending) {
  // NOLINTBEGIN(clang-diagnostic-unused-result): the warnings are the point.
  client.async().Acquire("a");  // never starts
  pending.get();
  client.Convert(lock, lockd::LockMode::kExclusive);
  // NOLINTEND(clang-diagnostic-unused-result)
}

// The following forms must compile without a warning.
#pragma GCC diagnostic error "-Wunused-result"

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
