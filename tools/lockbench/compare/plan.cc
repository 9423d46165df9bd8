#include "tools/lockbench/compare/plan.h"

#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"

namespace lockd::compare {
namespace {

std::vector<uint64_t> LoadsOf(Workload workload, const Settings& settings) {
  switch (workload) {
    case Workload::kUncontended:
      return settings.in_flight;
    case Workload::kConnections:
      return {256};
    case Workload::kContended:
      return {16, 64};
    case Workload::kKeepAlive:
      return {256, 4'096};
    case Workload::kRenewal:
    case Workload::kKill:
      return {settings.sessions};
    case Workload::kFreeze:
      return {0};
    case Workload::kRestart:
    case Workload::kTurns:
      return {settings.locks};
  }
  LOCKD_UNREACHABLE("workload");
}

// Returns the kind that runs `workload` when the user has selected `kind`, or nullopt if that
// service does not run it. The result differs from `kind` only for lockd, where some workloads need
// a particular driver: only the library follows a new leader, and only the raw driver controls when
// a session is renewed.
std::optional<Kind> RunnerOf(Workload workload, Kind kind) {
  switch (workload) {
    case Workload::kUncontended:
    case Workload::kConnections:
    case Workload::kContended:
      return kind;
    case Workload::kKeepAlive:
      if (kind == Kind::kZooKeeper) return std::nullopt;  // each session needs a connection
      return IsLockd(kind) ? Kind::kLockdRaw : kind;
    case Workload::kRenewal:
    case Workload::kRestart:
      if (kind == Kind::kRedis) return kind;
      [[fallthrough]];
    case Workload::kTurns:
      return IsLockd(kind) ? std::optional(Kind::kLockdRaw) : std::nullopt;
    case Workload::kKill:
    case Workload::kFreeze:
      return IsLockd(kind) ? std::optional(Kind::kLockd) : std::nullopt;
  }
  LOCKD_UNREACHABLE("workload");
}

std::vector<Target> TargetsOf(Workload workload, const Settings& settings) {
  const std::vector<Build> no_build(1);
  std::vector<Target> targets;
  for (const Kind kind : settings.kinds) {
    const std::optional<Kind> runner = RunnerOf(workload, kind);
    if (!runner.has_value()) continue;
    for (const Build& build : IsLockd(kind) ? settings.builds : no_build) {
      const Target target{*runner, build};
      if (!absl::c_linear_search(targets, target)) targets.push_back(target);
    }
  }
  return targets;
}

int64_t EstimatedMs(const Step& step, const Settings& settings) {
  int64_t start_ms = 1'500;
  if (step.target.kind == Kind::kRedis) start_ms = 400;
  if (step.target.kind == Kind::kEtcd) start_ms = 2'000;
  if (step.target.kind == Kind::kZooKeeper) start_ms = 5'000 + kJavaWarmUpMs;
  const int64_t measured_ms = kWarmUpMs + static_cast<int64_t>(settings.seconds) * 1'000;
  const int64_t fill_ms = static_cast<int64_t>(step.load) / 100;
  switch (step.workload) {
    case Workload::kRenewal:
      return start_ms + kRenewalTtlMs * 5 / 3;
    case Workload::kKill:
    case Workload::kFreeze:
      return start_ms + fill_ms + kWarmUpMs + 1'000;
    case Workload::kRestart:
      return start_ms + fill_ms * 5 / 4;
    case Workload::kTurns:
      return start_ms + fill_ms * 5 / 4 + measured_ms;
    default:
      return start_ms + measured_ms;
  }
}

}  // namespace

absl::string_view ToString(Kind kind) {
  return kKindNames[static_cast<size_t>(kind)];
}

absl::string_view ToString(Workload workload) {
  return kWorkloadNames[static_cast<size_t>(workload)];
}

std::string Target::Name() const {
  return absl::StrCat(ToString(kind), build.name.empty() ? "" : "@", build.name);
}

std::vector<Step> Plan(const Settings& settings) {
  std::vector<Step> steps;
  for (uint64_t round = 1; round <= settings.rounds; ++round) {
    for (const Workload workload : settings.workloads) {
      const std::vector<Target> targets = TargetsOf(workload, settings);
      for (const uint64_t load : LoadsOf(workload, settings)) {
        for (size_t turn = 0; turn < targets.size(); ++turn) {
          steps.push_back({workload, load, targets[(turn + round - 1) % targets.size()], round});
        }
      }
    }
  }
  return steps;
}

uint64_t EstimatedSeconds(const std::vector<Step>& steps, const Settings& settings) {
  int64_t ms = 0;
  for (const Step& step : steps) ms += EstimatedMs(step, settings);
  return static_cast<uint64_t>((ms + 999) / 1'000);
}

}  // namespace lockd::compare
