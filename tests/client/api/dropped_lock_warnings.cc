// Each statement tests a temporary result, and so would run its work without the lock. The test
// client/dropped_lock_warnings compiles this file and expects a warning for each.
#include <lockd/blocking_client.h>

void WorkWithoutTheLock(const lockd::BlockingSession& session, void (&work)()) {
  if (session.Acquire("a").granted()) work();
  if (session.Acquire("a")) work();
  if (session.Acquire("a").ToStatus().ok()) work();
}
