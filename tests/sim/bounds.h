// The time limits within which a healed cluster must make progress.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_BOUNDS_H_
#define LOCKD_TESTS_SIM_BOUNDS_H_

#include <algorithm>
#include <cstdint>

#include "server/node/snapshots/snapshot_receiver.h"
#include "server/node/types.h"
#include "tests/sim/scheduler.h"

namespace lockd::sim {

inline constexpr Time kAnswerTime = 5 * kSeconds;
inline constexpr Time kExpirySlack = kSeconds;
inline const Time kPeerFrameTimeout = node::NodeOptions{}.peer_frame_timeout_ms * kMillis;
// The time for a node that stayed cut off longer to catch up.
inline constexpr Time kCatchUpTime = 20 * kSeconds;
// Extra time for a node that needs a snapshot: the pause after a failed snapshot write, plus a
// transfer at the slowest rate.
inline constexpr Time kSnapshotTime = node::SnapshotReceiver::kRestMs * kMillis + 10 * kSeconds;

// Returns the time within which a silently dead link between nodes must be replaced. It is computed
// here and not by the product, whose formula could be wrong.
constexpr Time LinkTime(int64_t election_ms_max) {
  return std::max<Time>(2 * election_ms_max * kMillis, kSeconds) + 500 * kMillis;
}

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_BOUNDS_H_
