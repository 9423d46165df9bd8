#include "tools/lockbench/verdict.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "tools/lockbench/load/zipf.h"

namespace lockd::lockbench {
namespace {

constexpr uint64_t kGrantsForP99 = 100;

// A hand-over takes one commit, like a release, which is measured in every cycle and never queues.
double CommitSeconds(const Measurement& measurement) {
  return static_cast<double>(measurement.release.p50_us) / 1e6;
}

// Returns how many more grants are missing than a healthy run can explain.
double MissingGrants(const Arguments& arguments, const Measurement& measurement) {
  const auto due = static_cast<double>(measurement.schedule.due);
  // The newest requests are still in flight at the end.
  const double in_flight = std::max(due / 100, arguments.rate * 0.05) + 1;
  // Unless a name is saturated, the queues fill up to a steady length, which is at most that of M/M/1
  // queues. They vary by chance, by less than the count of arrivals does. The load is only an
  // estimate, and that length has no bound near saturation, so a tenth of the requests is the most.
  const double load = BusiestNameLoad(arguments, measurement);
  const double holders = arguments.rate * arguments.MeanHoldSeconds();
  const double steady = load < 1 ? holders * load / (1 - load) : 0;
  const double queued = std::min(
      {static_cast<double>(measurement.open.queued), steady + 3 * std::sqrt(due), due / 10});
  // A pause at the very end is no worse than an earlier one, if the cluster has recovered.
  const uint64_t least = measurement.final_read.ok() ? measurement.least_shortfall : UINT64_MAX;
  const double shortfall = due - static_cast<double>(measurement.grants);
  return std::min(shortfall, static_cast<double>(least)) - in_flight - queued;
}

// In an overloaded cluster, all clients are busy too, but more of them would not help.
bool LacksClients(const Arguments& arguments, const Measurement& measurement) {
  const double hold = arguments.MeanHoldSeconds();
  const double commits = 2 * CommitSeconds(measurement);
  const double needed = arguments.rate * (hold + commits);
  const double cores =
      measurement.server.cpu_s_per_1000.value_or(1'000) * measurement.CyclesPerSecond() / 1'000;
  return needed > 0.9 * static_cast<double>(arguments.in_flight) &&
         (hold > commits || arguments.in_flight < kSpareClients || cores < 0.5);
}

}  // namespace

const char* NameOf(Limit limit) {
  constexpr std::array<const char*, 8> kNames = {"none",    "cluster",   "name", "queues",
                                                 "clients", "lockbench", "ttl",  "policy"};
  return kNames[static_cast<size_t>(limit)];
}

double BusiestNameLoad(const Arguments& arguments, const Measurement& measurement) {
  if (!Competes(arguments.workload)) return 0;
  const auto names = static_cast<double>(arguments.locks_per_request);
  const double share =
      arguments.zipf > 0
          ? 1 - std::pow(1 - Zipf(arguments.keys, arguments.zipf).FirstShare(), names)
          : names / static_cast<double>(arguments.keys);
  // Each writer takes a turn, and so do all the readers that have queued directly before it.
  const double writers = 1 - static_cast<double>(arguments.readers_percent) / 100;
  const double turns = arguments.rate * share * writers * (2 - writers);
  return turns * (arguments.MeanHoldSeconds() + CommitSeconds(measurement));
}

Limit LimitOfRate(const Arguments& arguments, const Measurement& measurement) {
  if (measurement.was_denied) return Limit::kPolicy;
  if (BusiestNameLoad(arguments, {}) >= 1) return Limit::kName;
  const OpenRequests& open = measurement.open;
  const bool is_saturated = BusiestNameLoad(arguments, measurement) >= 1;
  const double missing = MissingGrants(arguments, measurement);
  if (missing <= 0 && measurement.grants > 0 && measurement.schedule.dropped == 0) {
    return is_saturated && open.queued > 0 ? Limit::kName : Limit::kNone;
  }
  if (!measurement.final_read.ok()) return Limit::kCluster;
  // A stall also costs the time to recover from it.
  const double stalled_s = std::chrono::duration<double>(measurement.client_stalled).count();
  const double lost = std::max({missing, static_cast<double>(measurement.schedule.dropped), 1.0});
  if (measurement.client_cpu_s > 0.9 * measurement.elapsed_s ||
      lost <= 2 * stalled_s * arguments.rate) {
    return Limit::kLockbench;
  }
  if (measurement.lost_sessions > 0) return Limit::kTtl;
  // Queues are the cause if they have most of the missing requests, or else most of the clients.
  const double most = std::min(missing, static_cast<double>(arguments.in_flight)) / 2;
  if (static_cast<double>(open.queued) > std::max(most, 0.0) &&
      2 * open.queued > open.count - measurement.schedule.backlog) {
    return is_saturated ? Limit::kName : Limit::kQueues;
  }
  return LacksClients(arguments, measurement) ? Limit::kClients : Limit::kCluster;
}

std::vector<std::string> FailedChecks(const Arguments& arguments, const Measurement& measurement) {
  std::vector<std::string> failed;
  const auto fail_if = [&](bool has_failed, const auto&... why) {
    if (arguments.check && has_failed) failed.push_back(absl::StrCat(why...));
  };
  const uint64_t other_errors = measurement.errors - measurement.lost_locks;
  const bool is_idle = arguments.workload == Workload::kIdle;
  const int64_t p99_us =
      measurement.snapshot ? measurement.snapshot->run_p99_us : measurement.acquire.p99_us;
  fail_if(arguments.rate > 0 && LimitOfRate(arguments, measurement) != Limit::kNone,
          "the rate was not kept");
  fail_if(measurement.lost_locks > 0, measurement.lost_locks, " locks were lost");
  fail_if(measurement.lost_sessions > 0, measurement.lost_sessions,
          " sessions were lost with a TTL of ", FormatDurationMs(arguments.ttl.count()));
  fail_if(other_errors > 0, other_errors, " cycles failed");
  fail_if(!is_idle && measurement.Cycles() == 0, "no cycle completed");
  fail_if(arguments.max_p99.count() > 0 && std::chrono::microseconds(p99_us) > arguments.max_p99,
          "the p99 of acquires is above ", FormatDurationMs(arguments.max_p99.count()));
  fail_if(arguments.max_p99.count() > 0 && measurement.grants < kGrantsForP99, "a p99 needs ",
          kGrantsForP99, " grants, but the run had ", measurement.grants, " (raise --seconds)");
  fail_if(!measurement.final_read.ok(), "the cluster was unavailable at the end");
  fail_if(measurement.was_interrupted, "the run was interrupted");
  return failed;
}

}  // namespace lockd::lockbench
