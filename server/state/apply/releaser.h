// Releaser: ends holds, whether by a release, a deadline or an operator's Unlock.
//
// It records how a writer's hold ended, so that the next holder can be told. While a lock-delay
// or `at_least_ms` applies, the ended hold is delayed (HoldState::kClosed) and keeps blocking its
// names. Freed locks go to ApplyContext::freed_locks(), and the caller must then call
// Granter::HandOver.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_RELEASER_H_
#define LOCKD_SERVER_STATE_APPLY_RELEASER_H_

#include <cstdint>

#include "protocol/base/time.h"
#include "server/state/apply/apply_context.h"
#include "server/state/apply/contention_notices.h"
#include "server/state/apply/holds.h"
#include "server/state/apply/waiters.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

// What the client has done under a hold that it releases.
enum class HoldUse : uint8_t {
  kUsed,
  kUnused,  // `at_least_ms` does not apply, and the record of how the previous hold ended stays.
  kCutOff,  // The next holder is told kUnknown.
};

class Releaser {
 public:
  Releaser(Tables& tables, ApplyContext& context, ContentionNotices& notices, Holds& holds,
           Waiters& waiters)
      : tables_(tables), context_(context), notices_(notices), holds_(holds), waiters_(waiters) {}

  // Ends a granted hold, and frees or delays its names. Returns the number of names.
  uint64_t End(HoldSlot slot, HoldEnd end, HoldUse use = HoldUse::kUsed);
  // Handles the deadline of a hold: ends a granted hold, or frees a delayed one. Returns the number
  // of names.
  uint64_t Expire(HoldSlot slot);
  // Ends the hold that `part` belongs to, on behalf of an operator. A delayed hold is freed, and a
  // reservation is freed by cancelling its request. A granted hold is freed at once only if
  // `is_now` is set. Without `is_now` it is revoked, and stays until its owner confirms, but for at
  // most one TTL. If the session has too many unconfirmed revocations, returns kTooMany and changes
  // nothing.
  UnlockResult ForceUnlock(HoldSlot part, bool is_now);

 private:
  void Revoke(HoldSlot slot);
  uint64_t CloseNames(HoldSlot hold, ClusterTime until);
  uint64_t OpenNames(HoldSlot hold);
  // Updates Tables::hold_ends for the names of a hold.
  void RecordEnd(HoldSlot hold, HoldEnd end);

  Tables& tables_;
  ApplyContext& context_;
  ContentionNotices& notices_;
  Holds& holds_;
  Waiters& waiters_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_RELEASER_H_
