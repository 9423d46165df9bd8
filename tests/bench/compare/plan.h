// The plan of a comparison: which target runs which workload, in which order, and for how long.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_PLAN_H_
#define LOCKD_TESTS_BENCH_COMPARE_PLAN_H_

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

// A service together with the driver that is used for it.
enum class Kind : uint8_t {
  kCeiling,
  kLockd,
  kLockdRaw,
  kLockdSingle,
  kRedis,
  kValkey,
  kValkeyReplicated,
  kEtcd,
  kZooKeeper,
  kPostgres,
};
inline constexpr std::array<absl::string_view, 10> kKindNames = {
    "ceiling",           "lockd", "lockd-raw", "lockd-single", "redis", "valkey",
    "valkey-replicated", "etcd",  "zookeeper", "postgresql"};

// docs/internals/benchmarking.md describes them.
enum class Workload : uint8_t {
  kUncontended,
  kPipelined,
  kLockable,
  kSharedSession,
  kThreads,
  kConnections,
  kContended,
  kRate,
  kCommand,
  kKeepAlive,
  kRenewal,
  kKill,
  kFreeze,
  kRestart,
  kTurns,
};
inline constexpr std::array<absl::string_view, 15> kWorkloadNames = {
    "uncontended", "pipelined", "lockable", "shared-session", "threads",
    "connections", "contended", "rate",     "command",        "keepalive",
    "renewal",     "kill",      "freeze",   "restart",        "turns"};

[[nodiscard]] absl::string_view ToString(Kind kind);
[[nodiscard]] absl::string_view ToString(Workload workload);
[[nodiscard]] inline bool IsLockd(Kind kind) {
  return kind == Kind::kLockd || kind == Kind::kLockdRaw || kind == Kind::kLockdSingle;
}
[[nodiscard]] inline bool IsRedisLike(Kind kind) {
  return kind == Kind::kRedis || kind == Kind::kValkey || kind == Kind::kValkeyReplicated;
}
[[nodiscard]] inline size_t NodesOf(Kind kind) {
  return kind == Kind::kLockdSingle || kind == Kind::kRedis || kind == Kind::kValkey ||
                 kind == Kind::kPostgres
             ? 1
             : 3;
}

// One lockd executable. A comparison can alternate between several.
struct Build {
  std::string name{};  // may be empty
  std::string path{};

  friend bool operator==(const Build&, const Build&) = default;
};

struct Target {
  Kind kind = Kind::kCeiling;
  Build build{};  // only for lockd

  // "redis", "lockd", "lockd-raw@new"
  [[nodiscard]] std::string Name() const;
  friend bool operator==(const Target&, const Target&) = default;
};

struct Settings {
  std::vector<Kind> kinds{};
  std::vector<Build> builds{};
  std::vector<Workload> workloads{};
  std::vector<uint64_t> in_flight = {1, 8, 64, 256, 1'024};
  std::vector<uint64_t> threads = {1, 16, 256};
  std::vector<Profile> profiles = {Profile::kNone};
  bool is_short_run = false;    // MainRatios() replaces the workloads, loads and profiles
  bool is_figures_run = false;  // measures exactly what the manual shows
  std::chrono::milliseconds warm_up{1'000};
  std::chrono::milliseconds measured{3'000};
  uint64_t rounds = 5;
  uint64_t sessions = 100'000;
  uint64_t locks = 1'000'000;

  [[nodiscard]] bool SharesServers() const { return is_short_run || is_figures_run; }
};

// One measurement. It has servers of its own, except with `Settings::SharesServers`.
struct Step {
  Workload workload = Workload::kUncontended;
  uint64_t load = 0;  // what the workload varies: requests in flight, waiters, sessions, locks
  Target target{};
  uint64_t round = 0;  // from 1
  Profile profile = Profile::kNone;

  // Steps share servers if this returns true and they have the same ServersName.
  [[nodiscard]] bool CanShareServersWith(const Step& other) const;
  [[nodiscard]] std::string ServersName() const;
};

inline constexpr uint64_t kCyclesPerS = 1'500;    // of the workload rate
inline constexpr int64_t kJavaWarmUpMs = 15'000;  // until the JVM has compiled what it runs
inline constexpr int64_t kRenewalTtlMs = 10'000;

// Returns why the profile cannot be applied to this kind or workload, or an empty string if it can.
[[nodiscard]] absl::string_view WhyNotUnder(Profile profile, Kind kind);
[[nodiscard]] absl::string_view WhyNotUnder(Profile profile, Workload workload);

// Returns the steps, round by round. For each load the targets run back to back, so that they see
// the same background noise. Their order rotates in each round.
[[nodiscard]] std::vector<Step> Plan(const Settings& settings);

// Returns a rough estimate for a small machine.
[[nodiscard]] uint64_t EstimatedSeconds(const std::vector<Step>& steps, const Settings& settings);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_PLAN_H_
