// Derives the state of scheduled jobs from the markers that `once` leaves.
//
// A marker is an exclusive name that an at-least delays: NAME/done/KEY after a success, and
// NAME/failed/KEY after a failure. The lock NAME shows whether a later run has begun, or has died.
// docs/internals/once.md describes how they are written. Times are wall-clock ms.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_JOBS_H_
#define LOCKD_PROTOCOL_VIEW_JOBS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/view/records.h"

namespace lockd {

struct MarkerName {
  absl::string_view job;
  absl::string_view key;
  bool is_failure = false;
};

// Splits at the last "/done/" or "/failed/". Returns nullopt if `name` is not that of a marker.
[[nodiscard]] std::optional<MarkerName> ParseMarkerName(absl::string_view name);

struct MarkerHold {
  FencingToken token;  // orders markers, whatever the leaders' clocks did
  int64_t timestamp = 0;
  int64_t expiration_time = 0;
  std::string owner_id{};
};

// The most urgent first.
enum class JobState : uint8_t { kFailed, kLost, kMissing, kRunning, kDone };
inline constexpr std::array kJobStates = {JobState::kFailed, JobState::kLost, JobState::kMissing,
                                          JobState::kRunning, JobState::kDone};

[[nodiscard]] absl::string_view ToString(JobState state);

struct ScheduledJob {
  struct Run {
    std::string key;
    MarkerHold marker;
  };

  // Returns the time after which the last success is no longer recent, or nullopt if there is none.
  // If `within_ms` is 0, the period of the job is estimated from its markers.
  [[nodiscard]] std::optional<int64_t> Deadline(int64_t within_ms = 0) const;
  [[nodiscard]] bool HasFailed() const;
  [[nodiscard]] JobState StateAt(int64_t now, int64_t within_ms = 0) const;

  std::string name;
  bool is_expected = false;  // see JobTable::Expect
  JobLock lock{};
  std::optional<Run> last_success{};
  std::optional<Run> last_failure{};
  std::string highest_success_key{};     // A backfill has a lower key than today's period.
  std::vector<int64_t> success_times{};  // the newest ones, in ascending order
};

// Collects the newest success and failure of each job from markers in any order.
class JobTable {
 public:
  // Markers add at most `found_max` jobs. Expected jobs do not count towards that limit.
  explicit JobTable(size_t found_max) : room_(found_max) {}
  JobTable(const JobTable&) = delete;
  JobTable& operator=(const JobTable&) = delete;

  // Lists the job even if it has no marker.
  void Expect(absl::string_view name, JobLock lock = {});
  void Add(const MarkerName& name, MarkerHold marker, JobLock lock = {});

  [[nodiscard]] bool Has(absl::string_view name) const { return by_name_.contains(name); }
  [[nodiscard]] const std::deque<ScheduledJob>& jobs() const { return jobs_; }
  // Returns false if a job was left out because of the limit.
  [[nodiscard]] bool is_complete() const { return is_complete_; }

 private:
  [[nodiscard]] ScheduledJob* Find(absl::string_view name);
  ScheduledJob* Insert(absl::string_view name);

  size_t room_;
  bool is_complete_ = true;
  std::deque<ScheduledJob> jobs_;
  absl::flat_hash_map<absl::string_view, ScheduledJob*> by_name_;  // points into `jobs_`
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_JOBS_H_
