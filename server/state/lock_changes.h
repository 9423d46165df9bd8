// The encoding of lock changes. Apply appends each change to a byte string, and the node keeps the
// bytes of each entry unchanged for watches.
//
// Replaying the changes in order reproduces the holds and queues that reads return, except for
// reserved and delayed holds. A name gets a change when:
//
//   - a request joins its queue (kQueued), or leaves it without a grant (kLeft) because the request
//     has ended or has reserved the name and moved on;
//   - it is granted, which also removes the request from its queue. A request for several names
//     produces one change per name, in byte order of the names;
//   - its hold is converted, is released or ends otherwise;
//   - its hold gets a new value. For a hold of several names, only the last name gets this change.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_LOCK_CHANGES_H_
#define LOCKD_SERVER_STATE_LOCK_CHANGES_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "server/state/lock_modes.h"
#include "server/state/types.h"

namespace lockd::state {

enum class LockChangeKind : uint8_t {
  kQueued = 1,
  kGranted,
  kConverted,
  kValue,
  kReleased,  // by its owner, also by closing the session
  kEnded,     // without a release; see `end`
  kLeft,      // a request left the queue without a grant
};

// One change of one name.
struct LockChange {
  static constexpr uint32_t kNoDuration = UINT32_MAX;

  LockChangeKind kind = LockChangeKind::kQueued;
  absl::string_view name;
  SessionId session;
  Sequence acquire;
  FencingToken token;  // zero for kQueued and kLeft
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  absl::string_view owner_id;
  absl::string_view value;           // kGranted, kValue
  HoldEnd end = HoldEnd::kReleased;  // kEnded
  // For a conversion (kQueued or kConverted): the acquire id of the hold before the conversion.
  Sequence converts;
  // If the change ends a hold, or a wait in this name's queue: how long that lasted in cluster
  // time, up to 49 days.
  uint32_t duration_ms = kNoDuration;
};

void AppendLockChange(std::string* changes, const LockChange& change);

// Decodes the first change and removes it from `*changes`. Returns false if none is left. The bytes
// must come from AppendLockChange(), and the views in `*change` point into them.
[[nodiscard]] bool NextLockChange(absl::string_view* changes, LockChange* change);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_LOCK_CHANGES_H_
