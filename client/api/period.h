// Period has what RunOncePerPeriod and `lockctl once` share: the key of a period, its marker, and
// its deadline. docs/scheduled-jobs.md describes the protocol, which all languages follow.
//
// Threading: pure value, except that it reads BootClock.
#ifndef LOCKD_CLIENT_API_PERIOD_H_
#define LOCKD_CLIENT_API_PERIOD_H_

#include <chrono>
#include <string>

#include <lockd/boot_clock.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"

namespace lockd::internal {

struct Period {
  // Needs either `every`, or `key` and `keep`. A zero or empty argument is absent.
  static absl::StatusOr<Period> Make(const std::string& name, std::chrono::milliseconds every,
                                     std::string key, std::chrono::milliseconds keep);

  // The probe is shared, so that the probe of a dead caller does not look like a marker.
  static constexpr AcquireOptions kProbe{.wait = kTry, .mode = LockMode::kShared};
  [[nodiscard]] AcquireOptions MarkOptions() const { return {.wait = kTry, .at_least = keep}; }
  // Returns an empty string if a free marker still proves that the job is due.
  [[nodiscard]] std::string WhyTooLate() const;

  std::string key;
  std::string marker;
  std::chrono::milliseconds keep;
  BootClock::time_point deadline;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_PERIOD_H_
