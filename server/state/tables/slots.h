// The typed ids by which the tables refer to their records (containers/slot.h).
//
// A slot is local to one replica and is reused after its record is removed. The replicated
// identities are SessionId, FencingToken and Sequence.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_SLOTS_H_
#define LOCKD_SERVER_STATE_TABLES_SLOTS_H_

#include "server/state/containers/slot.h"

namespace lockd::state {

struct Session;
struct LockRecord;
struct HoldRecord;
struct WaiterRecord;
struct DeadlineNode;

using SessionSlot = Slot<Session>;
using LockSlot = Slot<LockRecord>;
using HoldSlot = Slot<HoldRecord>;
using WaiterSlot = Slot<WaiterRecord>;
// Identifies an armed deadline until it is disarmed.
using DeadlineHandle = Slot<DeadlineNode>;

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_SLOTS_H_
