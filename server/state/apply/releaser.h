// Releaser: ends holds, whether by a release, a deadline or an operator's Unlock.
//
// It records how an exclusive hold ended for the next holder, and keeps a name closed while a
// lock-delay or `at_least_ms` applies. Freed locks go to ApplyContext::freed_locks(), and the
// caller must then call Granter::HandOver.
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

class Releaser {
 public:
  Releaser(Tables& tables, ApplyContext& context, ContentionNotices& notices, Holds& holds,
           Waiters& waiters)
      : tables_(tables), context_(context), notices_(notices), holds_(holds), waiters_(waiters) {}

  // Ends a granted hold, and frees or closes its names. Returns the number of names. `is_unused`
  // means that the client did no work under the hold, so `at_least_ms` does not apply.
  uint64_t End(HoldSlot slot, HoldEnd end, bool is_unused = false);
  // Handles the deadline of a hold: ends a granted hold, or frees a closed one. Returns the number
  // of names.
  uint64_t Expire(HoldSlot slot);
  // Ends the hold or reservation that `part` belongs to, on behalf of an operator. Unless `is_now`
  // is set, a granted hold is only revoked: it stays until its owner confirms or one TTL passes.
  UnlockResult ForceUnlock(HoldSlot part, bool is_now);

 private:
  void Revoke(HoldSlot slot);
  uint64_t CloseNames(HoldSlot hold, ClusterTime until);
  uint64_t OpenNames(HoldSlot hold);
  // Updates Tables::hold_ends for the exclusive names of a hold. A release clears their records.
  void RecordEnd(HoldSlot hold, HoldEnd end);

  Tables& tables_;
  ApplyContext& context_;
  ContentionNotices& notices_;
  Holds& holds_;
  Waiters& waiters_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_RELEASER_H_
