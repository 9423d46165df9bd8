// Caller: the blocking lock calls of one thread. It holds at most one lock at a time.
//
// Threading: one thread at a time.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DRIVERS_CALLERS_H_
#define LOCKD_TESTS_BENCH_COMPARE_DRIVERS_CALLERS_H_

#include <memory>
#include <string>

#include <lockd/blocking_client.h>
#include "absl/status/status.h"
#include "tests/bench/compare/drivers/driver.h"

namespace lockd::compare {

class Caller {
 public:
  virtual ~Caller() = default;

  virtual absl::Status Acquire(const std::string& key) = 0;
  virtual absl::Status Release(const std::string& key) = 0;
};

// `driver` must be open, with DriverOptions::is_blocking.
[[nodiscard]] std::unique_ptr<Caller> NewDriverCaller(std::unique_ptr<Driver> driver);
// Waits for the reply to each release, as the callers of the other services do.
[[nodiscard]] std::unique_ptr<Caller> NewSessionCaller(BlockingSession session);
// Uses Lockable, whose unlock() does not wait for the reply.
[[nodiscard]] std::unique_ptr<Caller> NewLockableCaller(BlockingSession session);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DRIVERS_CALLERS_H_
