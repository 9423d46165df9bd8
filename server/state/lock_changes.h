// What has happened to locks, in a form that costs an append: apply writes it, and a node keeps the
// bytes of each entry as they are, for those who watch.
//
// Replaying the changes in order reproduces the holds and queues that reads return, except for
// reserved and delayed holds. A name gets a change when:
//
//   - a request joins its queue (kQueued), or leaves it without a grant (kLeft) because the request
//     has ended or has reserved the name and moved on;
//   - it is granted, which also removes the request from its queue. A request for several names
//     produces one change per name, in order;
//   - its hold is converted, is released or ends otherwise;
//   - its hold gets a new value, if it is the hold's last name.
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
  kReleased,  // by its owner, who may have closed the session
  kEnded,     // otherwise: see `end`
  kLeft,      // a request waits here no longer, and was not granted
};

// Of a request for several names there is one for each name.
struct LockChange {
  LockChangeKind kind = LockChangeKind::kQueued;
  absl::string_view name;
  SessionId session;
  Sequence acquire;
  FencingToken token;  // zero of kQueued and kLeft
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  absl::string_view owner_id;
  absl::string_view value;           // kGranted, kValue
  HoldEnd end = HoldEnd::kReleased;  // kEnded
  // Of a conversion, kQueued or kConverted: the acquire that the hold goes by until then.
  Sequence converts;
};

void AppendLockChange(std::string* changes, const LockChange& change);

// Takes the first one off `*changes`, which apply has written; its views are into these bytes.
// False: there is none left.
[[nodiscard]] bool NextLockChange(absl::string_view* changes, LockChange* change);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_LOCK_CHANGES_H_
