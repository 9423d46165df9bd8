// Holds: creates, converts and removes hold records, and updates everything that refers to them:
// the session's acquires and counts, the deadline queue and the contention notices.
//
// This class does not decide whether a request may have a lock. The caller has already checked
// modes, queue order and limits. Releaser ends holds.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_HOLDS_H_
#define LOCKD_SERVER_STATE_APPLY_HOLDS_H_

#include <cstddef>
#include <cstdint>

#include "protocol/base/ids.h"
#include "server/state/apply/apply_context.h"
#include "server/state/apply/contention_notices.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class Holds {
 public:
  Holds(Tables& tables, ApplyContext& context, ContentionNotices& notices)
      : tables_(tables), context_(context), notices_(notices) {}

  // Grants all names of a request under one new token: `lock`, the further names in `spec`, and the
  // chain of reservations that starts at `reserved`.
  Grant GrantNames(LockSlot lock, SessionSlot session, Sequence acquire, const HoldSpec& spec,
                   HoldSlot reserved = kNoRecord);
  // Reserves the next `count` names of a request, of which `lock` is the first. Advances `waiter`
  // to the name after them and returns that name's lock. `count` must be at least 1, and less than
  // the number of names that the request still needs.
  LockSlot Reserve(LockSlot lock, size_t count, WaiterRecord* waiter);
  // Gives a hold a new mode and acquire id. An upgrade also gets a new token.
  Grant Convert(HoldSlot slot, Sequence acquire, LockMode mode);
  // Removes a chain of hold records, and adds their locks to ApplyContext::freed_locks(). Returns
  // the number of records. The session's acquires and the deadline queue must not refer to them.
  uint64_t FreeNames(HoldSlot first);

  // Returns the grant that describes an existing hold.
  [[nodiscard]] Grant GrantOf(HoldSlot slot) const;

  // Inserts one record as it is, and returns its slot. Unless the record is a part, also adds the
  // hold to its session's acquires and arms its deadline, if it has one.
  HoldSlot Add(LockSlot lock, const HoldRecord& hold);
  // Arms the deadline of a hold that has none armed.
  void ArmDeadline(HoldSlot slot);
  // Copies the deadline handle of a delayed hold (HoldState::kClosed) to its parts. Tables::WholeOf
  // uses the handle to get from a part to the whole hold.
  void ShareDeadline(HoldSlot whole);

 private:
  // Adds a hold's value or delay to its principal's usage (`sign` is 1), or subtracts it (-1).
  void CountExtras(const HoldRecord& hold, int64_t sign);
  Grant CompleteGrant(HoldSlot hold);
  // Returns how the previous writer's hold of this hold's name ended (hold_ends.h). For several
  // names, returns the most recent recorded end.
  [[nodiscard]] HoldEnd PreviousEnd(HoldSlot hold) const;

  Tables& tables_;
  ApplyContext& context_;
  ContentionNotices& notices_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_HOLDS_H_
