// Period has what RunOncePerPeriod and `lockctl once` share: the key of a period, its markers, and
// its deadline. docs/internals/once.md describes the protocol, which all languages follow.
//
// Threading: pure value, except that it reads the clocks.
#ifndef LOCKD_CLIENT_API_PERIOD_H_
#define LOCKD_CLIENT_API_PERIOD_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include <lockd/boot_clock.h>
#include <lockd/distributed_lock.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"

namespace lockd::internal {

struct Period {
  // The marker of another period. If it exists, the job follows another clock than this host's.
  struct RecentMarker {
    std::string name;
    std::string why_too_late;
  };

  // Needs either `every`, or `key` and `keep`. A zero or empty argument is absent.
  static absl::StatusOr<Period> Make(
      const std::string& name, std::chrono::milliseconds every, std::string key,
      std::chrono::milliseconds keep,
      std::chrono::system_clock::time_point now = std::chrono::system_clock::now());

  static constexpr char kSilentCluster[] =
      "the job did not run here, and the cluster has stopped replying during the wait";
  // The probe is shared, so that the probe of a dead caller does not look like a marker.
  static constexpr AcquireOptions kProbe{.wait = kTry, .mode = LockMode::kShared};
  [[nodiscard]] AcquireOptions MarkOptions() const { return {.wait = kTry, .at_least = keep}; }
  [[nodiscard]] AcquireOptions FailureOptions() const { return {.wait = kTry, .at_least = length}; }
  // Returns an empty string if a free marker still proves that the job is due.
  [[nodiscard]] std::string WhyTooLate() const;
  // Returns the markers to probe after `probe` has found the period's own free. There are none
  // unless the clocks of this host and of the cluster differ by more than a marker lasts.
  [[nodiscard]] std::vector<RecentMarker> RecentMarkers(const DistributedLock& probe) const;
  // Returns a warning if `lockctl jobs` would misread the key, and an empty string otherwise.
  [[nodiscard]] std::string DoubtOfKey() const;

  std::string key;
  std::string marker;
  // A failed run holds this name like a probe while it writes its marker. At a quota, that marker
  // then leaves room for the one of a later success.
  std::string failure_reserve;
  std::string failure_marker;
  std::chrono::milliseconds length;     // `every`, or a third of `keep`
  std::chrono::milliseconds starts_in;  // not zero if the call is early, and must sleep
  std::chrono::milliseconds keep;
  BootClock::time_point deadline;
  std::optional<std::chrono::milliseconds> start;  // since the epoch; set only with `every`
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_PERIOD_H_
