#include "tests/bench/compare/ratios.h"

namespace lockd::compare {

std::vector<Ratio> MainRatios() {
  using enum Profile;
  using enum Workload;
  using enum Against;
  // clang-format off
  return {
      {"acquire p50 with a slow leader against a healthy one",
       kSlowLeader, kUncontended, "acquire_p50_us", kHealthyLeader, {1}},
      {"acquire p50 on slow disks, $ a second against one client",
       kSlowDisks, kRate, "acquire_p50_us", kIdleClient, {kCyclesPerS}},
      {"rate against Redis, $ in flight",
       kNone, kUncontended, "cycles_per_s", kRedis, {8, 64, 256, 1'024}},
      {"rate against Redis, $ connections",
       kNone, kConnections, "cycles_per_s", kRedis, {256}},
      {"rate against the raw protocol, $ in flight",
       kNone, kUncontended, "cycles_per_s", kRawDriver, {1'024}},
      {"rate against the raw protocol, $ connections",
       kNone, kConnections, "cycles_per_s", kRawDriver, {256}},
      {"hand-over p50 against the ceiling, $ waiters",
       kNone, kContended, "hand_over_p50_us", kCeiling, {16, 64}},
      {"acquire p50 on serial disks against the first build, $ in flight",
       kSerialDisks, kUncontended, "acquire_p50_us", kFirstBuild, {1}},
      {"acquire p50 on serial disks against the first build, $ a second",
       kSerialDisks, kRate, "acquire_p50_us", kFirstBuild, {kCyclesPerS}},
      {"rate on serial disks against the first build, $ in flight",
       kSerialDisks, kUncontended, "cycles_per_s", kFirstBuild, {64}},
  };
  // clang-format on
}

std::vector<Ratio> AllRatios() {
  using enum Profile;
  using enum Workload;
  using enum Against;
  std::vector<Ratio> ratios = MainRatios();
  // clang-format off
  ratios.insert(ratios.end(), {
      {"rate against the ceiling, $ in flight",
       kNone, kUncontended, "cycles_per_s", kCeiling, {1, 8, 64, 256, 1'024}},
      {"server CPU against the ceiling, $ in flight",
       kNone, kUncontended, "server_cpu_per_1000_ms", kCeiling, {1, 64, 1'024}},
      {"rate against the ceiling, $ connections",
       kNone, kConnections, "cycles_per_s", kCeiling, {256}},
      {"rate against Redis, threads: $",
       kNone, kThreads, "cycles_per_s", kRedis, {1, 16, 256}},
      {"rate against Valkey with as many nodes, threads: $",
       kNone, kThreads, "cycles_per_s", kValkey, {1, 16, 256}},
      {"blocking rate against the asynchronous one, $ in flight",
       kNone, kSharedSession, "cycles_per_s", kAsynchronous, {1, 16, 256}},
  });
  // clang-format on
  return ratios;
}

std::optional<Step> BaselineOf(Step step, Against against, const Build& first_build) {
  switch (against) {
    case Against::kCeiling:
      step.target = {Kind::kCeiling};
      break;
    case Against::kRedis:
      step.target = {Kind::kRedis};
      break;
    case Against::kValkey:
      step.target = {NodesOf(step.target.kind) == 1 ? Kind::kValkey : Kind::kValkeyReplicated};
      break;
    case Against::kAsynchronous:
      step.workload = Workload::kPipelined;
      break;
    case Against::kRawDriver:
      if (step.target.kind != Kind::kLockd) return std::nullopt;
      step.target.kind = Kind::kLockdRaw;
      break;
    case Against::kFirstBuild:
      if (!IsLockd(step.target.kind) || step.target.build == first_build) return std::nullopt;
      step.target.build = first_build;
      break;
    case Against::kHealthyLeader:
      step.profile = Profile::kZeroDelay;
      break;
    case Against::kIdleClient:
      step.workload = Workload::kUncontended;
      step.load = 1;
      break;
  }
  return step;
}

}  // namespace lockd::compare
