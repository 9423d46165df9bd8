#include "tests/bench/compare/plan.h"

#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/bench/compare/ratios.h"

namespace lockd::compare {
namespace {

// A replica reports its synced offset when the next WAITAOF asks for it, or else once a second. With
// few callers, all of them often wait for that second.
constexpr uint64_t kWaitAofCallersMin = 16;

bool MeasuresCommits(Workload workload) {
  using enum Workload;
  return absl::c_linear_search(std::array{kUncontended, kPipelined, kLockable, kSharedSession,
                                          kThreads, kConnections, kContended, kRate, kCommand},
                               workload);
}

std::vector<uint64_t> LoadsOf(Workload workload, const Settings& settings) {
  switch (workload) {
    case Workload::kUncontended:
      return settings.in_flight;
    case Workload::kPipelined:
    case Workload::kLockable:
    case Workload::kSharedSession:
    case Workload::kThreads:
      return settings.threads;
    case Workload::kConnections:
      return {256};
    case Workload::kContended:
      return {16, 64};
    case Workload::kRate:
      return {kCyclesPerS};
    case Workload::kCommand:
      return {1};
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
  if ((kind == Kind::kLockdSingle || kind == Kind::kPostgres) && !MeasuresCommits(workload))
    return std::nullopt;
  // WAITAOF blocks its connection, and can stall if one thread sends for all clients at once.
  if (kind == Kind::kValkeyReplicated && workload != Workload::kThreads) return std::nullopt;
  switch (workload) {
    case Workload::kCommand:
      if (kind == Kind::kEtcd) return kind;
      [[fallthrough]];
    case Workload::kLockable:
    case Workload::kSharedSession:
      if (!IsLockd(kind)) return std::nullopt;
      return kind == Kind::kLockdRaw ? Kind::kLockd : kind;
    case Workload::kPipelined:
    case Workload::kThreads:
    case Workload::kUncontended:
    case Workload::kConnections:
    case Workload::kContended:
    case Workload::kRate:
      return kind;
    case Workload::kKeepAlive:
      if (kind == Kind::kZooKeeper) return std::nullopt;  // each session needs a connection
      return IsLockd(kind) ? Kind::kLockdRaw : kind;
    case Workload::kRenewal:
    case Workload::kRestart:
      if (IsRedisLike(kind)) return kind;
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

// The targets for each profile, workload and load, in the order of measurement.
using Round = std::map<std::tuple<Profile, Workload, uint64_t>, std::vector<Target>>;

void AddStep(Round& round, const Step& step) {
  if (!WhyNotUnder(step.profile, step.workload).empty()) return;
  if (!WhyNotUnder(step.profile, step.target.kind).empty()) return;
  if (step.target.kind == Kind::kValkeyReplicated && step.load < kWaitAofCallersMin) return;
  std::vector<Target>& targets = round[{step.profile, step.workload, step.load}];
  if (!absl::c_linear_search(targets, step.target)) targets.push_back(step.target);
}

Round RoundOfWorkloads(const Settings& settings) {
  Round round;
  for (const Profile profile : settings.profiles) {
    for (const Workload workload : settings.workloads) {
      for (const uint64_t load : LoadsOf(workload, settings)) {
        for (const Target& target : TargetsOf(workload, settings)) {
          AddStep(round, {workload, load, target, 0, profile});
        }
      }
    }
  }
  return round;
}

Round RoundOfRatios(const Settings& settings) {
  Round round;
  for (const Ratio& ratio : MainRatios()) {
    for (const uint64_t load : ratio.loads) {
      for (const Target& target : TargetsOf(ratio.workload, settings)) {
        const Step step{ratio.workload, load, target, 0, ratio.profile};
        AddStep(round, step);
        AddStep(round, BaselineOf(step, ratio.against, settings.builds.front()).value_or(step));
      }
    }
  }
  return round;
}

Round RoundOfFigures(const Settings& settings, uint64_t number) {
  using enum Kind;
  Round round;
  const auto add = [&](Workload workload, uint64_t load, const std::vector<Kind>& kinds) {
    for (const Target& target : TargetsOf(workload, {.kinds = kinds, .builds = settings.builds})) {
      AddStep(round, {workload, load, target});
    }
  };
  for (const uint64_t threads : settings.threads) {
    add(Workload::kThreads, threads,
        {kLockd, kValkeyReplicated, kLockdSingle, kValkey, kRedis, kEtcd, kZooKeeper, kPostgres});
    add(Workload::kSharedSession, threads, {kLockd});
    add(Workload::kLockable, threads, {kLockd});
  }
  add(Workload::kCommand, 1, {kLockd, kEtcd});
  add(Workload::kPipelined, 16, {kLockd});
  add(Workload::kUncontended, 16, {kLockd});
  add(Workload::kUncontended, 1'024, {kLockd, kLockdSingle, kRedis, kEtcd, kZooKeeper});
  add(Workload::kContended, 16, {kLockd, kRedis, kEtcd, kZooKeeper});
  if (number == 1) {  // these take long, and are not rates
    add(Workload::kRenewal, settings.sessions, {kLockd});
    add(Workload::kRestart, settings.locks, {kLockd, kRedis});
  }
  return round;
}

Round RoundOf(const Settings& settings, uint64_t number) {
  if (settings.is_figures_run) return RoundOfFigures(settings, number);
  return settings.is_short_run ? RoundOfRatios(settings) : RoundOfWorkloads(settings);
}

int64_t EstimatedStartMs(Kind kind) {
  if (kind == Kind::kEtcd || kind == Kind::kPostgres) return 2'000;
  if (NodesOf(kind) == 1) return 400;
  return kind == Kind::kZooKeeper ? 5'000 + kJavaWarmUpMs : 1'500;
}

int64_t EstimatedMs(const Step& step, const Settings& settings, bool are_servers_new) {
  const int64_t start_ms = are_servers_new ? EstimatedStartMs(step.target.kind) : 120;
  const int64_t measured_ms = (settings.warm_up + settings.measured).count();
  const int64_t fill_ms = static_cast<int64_t>(step.load) / 100;
  switch (step.workload) {
    case Workload::kRenewal:
      return start_ms + kRenewalTtlMs * 5 / 3;
    case Workload::kKill:
    case Workload::kFreeze:
      return start_ms + fill_ms + settings.warm_up.count() + 1'000;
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

bool Step::CanShareServersWith(const Step& other) const {
  return round == other.round && profile == other.profile && MeasuresCommits(workload) &&
         MeasuresCommits(other.workload);
}

std::string Step::ServersName() const {
  return Target{target.kind == Kind::kLockdRaw ? Kind::kLockd : target.kind, target.build}.Name();
}

absl::string_view WhyNotUnder(Profile profile, Kind kind) {
  if (profile != Profile::kNone && kind == Kind::kPostgres) return "its locks are not durable";
  return profile == Profile::kSlowNetwork && NodesOf(kind) == 1 ? "it has only one node" : "";
}

absl::string_view WhyNotUnder(Profile profile, Workload workload) {
  return profile == Profile::kNone || MeasuresCommits(workload) ? ""
                                                                : "it does not measure commits";
}

std::vector<Step> Plan(const Settings& settings) {
  std::vector<Step> steps;
  for (uint64_t round = 1; round <= settings.rounds; ++round) {
    for (const auto& [what, targets] : RoundOf(settings, round)) {
      const auto [profile, workload, load] = what;
      for (size_t turn = 0; turn < targets.size(); ++turn) {
        steps.push_back(
            {workload, load, targets[(turn + round - 1) % targets.size()], round, profile});
      }
    }
  }
  return steps;
}

uint64_t EstimatedSeconds(const std::vector<Step>& steps, const Settings& settings) {
  int64_t ms = 0;
  std::set<std::string> running;
  Step previous;
  for (const Step& step : steps) {
    if (!settings.SharesServers() || !step.CanShareServersWith(previous)) running.clear();
    ms += EstimatedMs(step, settings, running.insert(step.ServersName()).second);
    previous = step;
  }
  return static_cast<uint64_t>((ms + 999) / 1'000);
}

}  // namespace lockd::compare
