#include "tests/bench/compare/profiles.h"

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"

namespace lockd::compare {

absl::string_view ToString(Profile profile) {
  return kProfileNames[static_cast<size_t>(profile)];
}

Delays DelaysOf(Profile profile) {
  switch (profile) {
    case Profile::kNone:
      return {};
    case Profile::kZeroDelay:
      return {.about = "Syncs are intercepted, but not delayed.", .intercepts_syncs = true};
    case Profile::kSlowLeader:
      return {.about = "Each sync of the leader takes 8 ms longer.",
              .intercepts_syncs = true,
              .leader_sync_us = 8'000};
    case Profile::kSlowDisks:
      return {.about = "Each sync takes 3 ms longer, and syncs can overlap.",
              .intercepts_syncs = true,
              .leader_sync_us = 3'000,
              .follower_sync_us = 3'000};
    case Profile::kSerialDisks:
      return {.about = "Each sync takes 3 ms longer, and a node's syncs run one at a time.",
              .intercepts_syncs = true,
              .leader_sync_us = 3'000,
              .follower_sync_us = 3'000,
              .is_serial = true};
    case Profile::kSlowNetwork:
      return {
          .about = "A round trip between nodes takes 2 ms longer. Single nodes are not measured.",
          .round_trip_us = 2'000};
  }
  LOCKD_UNREACHABLE("profile");
}

Observed Observed::Since(const Observed& earlier) const {
  Observed difference{syncs, leader, traffic - earlier.traffic};
  for (size_t node = 0; node < syncs.size(); ++node) {
    difference.syncs[node] = syncs[node] - earlier.syncs[node];
  }
  return difference;
}

absl::Status CheckDelays(Profile profile, const Observed& observed, int64_t p50_us) {
  const auto evaded = [profile](const auto&... why) {
    return absl::FailedPreconditionError(
        absl::StrCat("the profile ", ToString(profile), " did not take effect: ", why...));
  };
  const Delays delays = DelaysOf(profile);
  for (size_t node = 0; node < observed.syncs.size(); ++node) {
    const auto [count, total_ns] = observed.syncs[node];
    const int64_t us = node == observed.leader ? delays.leader_sync_us : delays.follower_sync_us;
    if (count == 0) return evaded("no sync of node ", node + 1, " was intercepted");
    if (total_ns < count * us * 1'000) {
      return evaded("the syncs of node ", node + 1, " were held for less than ", us, " us");
    }
  }
  if (delays.round_trip_us > 0 && observed.traffic.count == 0) {
    return evaded("no traffic between the nodes passed the relay");
  }
  // Every majority includes a follower, unless there is only one node.
  const int64_t floor_us = observed.syncs.size() == 1
                               ? delays.leader_sync_us
                               : delays.follower_sync_us + delays.round_trip_us;
  if (p50_us < floor_us) {
    return evaded("the median latency is ", p50_us, " us, but a commit needs ", floor_us, " us");
  }
  return absl::OkStatus();
}

}  // namespace lockd::compare
