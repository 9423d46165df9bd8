#include "protocol/view/jobs.h"

#include <algorithm>
#include <array>

#include "absl/strings/strip.h"

namespace lockd {
namespace {

// By default, `once` keeps a success for three periods. A run may end a tenth of a period later
// than the one before it.
constexpr int64_t kPeriodsKept = 3;
constexpr int64_t kLatenessDivisor = 10;
// `keep` is at most 31 days, so a marker that is kept this long may stand for a single month.
constexpr int64_t kMonthMs = 732 * int64_t{3'600'000};  // between 30 and 31 days
constexpr size_t kSuccessTimesMax = 256;                // An hourly job shows its weekends.

int64_t LongestGap(const std::vector<int64_t>& times) {
  int64_t longest = 0;
  for (size_t i = 1; i < times.size(); ++i) longest = std::max(longest, times[i] - times[i - 1]);
  return longest;
}

// Sorts times and numbers alike.
bool IsLowerKey(absl::string_view a, absl::string_view b) {
  return a.size() != b.size() ? a.size() < b.size() : a < b;
}

}  // namespace

std::optional<MarkerName> ParseMarkerName(absl::string_view name) {
  for (size_t end = name.size(); end > 1; --end) {
    if (name[end - 1] != '/') continue;
    absl::string_view job = name.substr(0, end);
    const bool is_failure = absl::ConsumeSuffix(&job, "/failed/");
    if ((is_failure || absl::ConsumeSuffix(&job, "/done/")) && !job.empty() && end < name.size()) {
      return MarkerName{.job = job, .key = name.substr(end), .is_failure = is_failure};
    }
  }
  return std::nullopt;
}

absl::string_view ToString(JobState state) {
  constexpr std::array<absl::string_view, kJobStates.size()> kNames = {"failed", "lost", "missing",
                                                                       "running", "done"};
  return kNames.at(static_cast<size_t>(state));
}

std::optional<int64_t> ScheduledJob::Deadline(int64_t within_ms) const {
  if (!last_success) return std::nullopt;
  const MarkerHold& marker = last_success->marker;
  if (within_ms > 0) return marker.timestamp + within_ms;
  const int64_t keep_ms = marker.expiration_time - marker.timestamp;
  int64_t period_ms = keep_ms / kPeriodsKept;
  if (std::ssize(success_times) > kPeriodsKept) {
    period_ms = std::min(period_ms, LongestGap(success_times));
  } else if (keep_ms >= kMonthMs) {
    return marker.expiration_time;
  }
  return marker.timestamp + period_ms + period_ms / kLatenessDivisor;
}

bool ScheduledJob::HasFailed() const {
  if (!last_failure || !last_success) return last_failure.has_value();
  // A host that has lost the lock may mark its failure after the next host has finished the period.
  const bool is_newer = last_failure->marker.token > last_success->marker.token &&
                        last_failure->key != last_success->key;
  return is_newer || IsLowerKey(highest_success_key, last_failure->key);
}

JobState ScheduledJob::StateAt(int64_t now, int64_t within_ms) const {
  if (HasFailed()) return JobState::kFailed;
  if (lock.was_lost && !lock.holder) return JobState::kLost;
  if (!last_success || now > Deadline(within_ms)) return JobState::kMissing;
  return lock.holder ? JobState::kRunning : JobState::kDone;
}

void JobTable::Expect(absl::string_view name, JobLock lock) {
  ScheduledJob* job = Find(name);
  if (job == nullptr) job = Insert(name);
  job->is_expected = true;
  job->lock = std::move(lock);
}

void JobTable::Add(const MarkerName& name, MarkerHold marker, JobLock lock) {
  ScheduledJob* job = Find(name.job);
  if (job == nullptr) {
    if (room_ == 0) {
      is_complete_ = false;
      return;
    }
    --room_;
    job = Insert(name.job);
  }
  job->lock = std::move(lock);
  if (!name.is_failure) {
    std::vector<int64_t>& times = job->success_times;
    times.insert(std::ranges::upper_bound(times, marker.timestamp), marker.timestamp);
    if (times.size() > kSuccessTimesMax) times.erase(times.begin());
    if (IsLowerKey(job->highest_success_key, name.key)) {
      job->highest_success_key = std::string(name.key);
    }
  }
  std::optional<ScheduledJob::Run>& last = name.is_failure ? job->last_failure : job->last_success;
  if (!last || last->marker.token < marker.token) {
    last = ScheduledJob::Run{.key = std::string(name.key), .marker = std::move(marker)};
  }
}

ScheduledJob* JobTable::Find(absl::string_view name) {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : found->second;
}

ScheduledJob* JobTable::Insert(absl::string_view name) {
  ScheduledJob& job = jobs_.emplace_back();
  job.name = std::string(name);
  by_name_.emplace(job.name, &job);
  return &job;
}

}  // namespace lockd
