// Profiles: the delays that a measurement adds to the disks or the network, and the check that they
// took effect.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_PROFILES_H_
#define LOCKD_TESTS_BENCH_COMPARE_PROFILES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockd::compare {

enum class Profile : uint8_t {
  kNone,
  kZeroDelay,
  kSlowLeader,
  kSlowDisks,
  kSerialDisks,
  kSlowNetwork,
};
inline constexpr std::array<absl::string_view, 6> kProfileNames = {
    "none", "zero-delay", "slow-leader", "slow-disks", "serial-disks", "slow-network"};

[[nodiscard]] absl::string_view ToString(Profile profile);

struct Delays {
  const char* about = "";  // for reports
  bool intercepts_syncs = false;
  int64_t leader_sync_us = 0;
  int64_t follower_sync_us = 0;
  bool is_serial = false;     // a sync's delay starts when that of the node's previous sync ends
  int64_t round_trip_us = 0;  // between nodes
};

[[nodiscard]] Delays DelaysOf(Profile profile);

// How many calls or network reads were held, and for how long in total.
struct Held {
  int64_t count = 0;
  int64_t total_ns = 0;

  friend Held operator-(Held a, Held b) { return {a.count - b.count, a.total_ns - b.total_ns}; }
};

struct Observed {
  std::vector<Held> syncs{};  // by node; empty if syncs are not intercepted
  size_t leader = 0;
  Held traffic{};  // between nodes

  // Returns what was held after `earlier`.
  [[nodiscard]] Observed Since(const Observed& earlier) const;
};

// Returns an error if the servers evaded the profile during a measurement. `p50_us` is the median
// latency of an operation that must be durable on a majority.
[[nodiscard]] absl::Status CheckDelays(Profile profile, const Observed& observed, int64_t p50_us);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_PROFILES_H_
