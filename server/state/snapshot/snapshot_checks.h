// Checks of single values in a snapshot: numbers must be in range, enum values known, and features
// available at the snapshot's feature level. The loader runs these on each record before it checks
// the record against earlier ones.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CHECKS_H_
#define LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CHECKS_H_

#include <cstdint>
#include <limits>

#include "absl/strings/string_view.h"
#include "protocol/base/time.h"
#include "server/state/tables/lock_table.h"
#include "server/state/types.h"

namespace lockd::state {

inline constexpr uint64_t kNumberMax = std::numeric_limits<int64_t>::max();
// Far above any real cluster time, but low enough that adding a duration cannot overflow.
inline constexpr ClusterTime kTimeMax{std::numeric_limits<int64_t>::max() / 4};

template <typename E>
[[nodiscard]] bool IsBetween(E value, E first, E last) {
  return value >= first && value <= last;
}
[[nodiscard]] inline bool IsNumber(uint64_t number, uint64_t last) {
  return number >= 1 && number <= last;
}
[[nodiscard]] inline bool IsTime(ClusterTime time, ClusterTime latest) {
  return time >= ClusterTime(0) && time <= latest;
}
[[nodiscard]] inline bool IsDuration(int64_t ms) {
  return ms >= 0 && ms <= kDurationMsMax;
}

// IsHold returns true if `spec` is valid for a hold. IsRequest returns true if `spec` is valid for
// a request that waits at `name`.
[[nodiscard]] bool IsHold(const HoldSpec& spec, uint32_t feature_level);
[[nodiscard]] bool IsRequest(const HoldSpec& spec, absl::string_view name, uint32_t feature_level);
// Returns true if both records can be parts of the same multi-name hold.
[[nodiscard]] bool AreOfOneHold(const HoldRecord& a, const HoldRecord& b);

[[nodiscard]] bool IsKnown(const AcquireResult& r);
[[nodiscard]] bool IsKnown(const ReleaseResult& r);
[[nodiscard]] bool IsKnown(const CancelResult& r);
[[nodiscard]] bool IsKnown(const SetValueResult& r);
[[nodiscard]] bool IsKnown(const ReconcileResult& r);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CHECKS_H_
