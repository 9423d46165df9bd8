// The records that reads and admin calls return: LockRecord, SessionRecord, NodeStatus and others.
// The server uses them too, so they are defined in <lockd/view/records.h>.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_RECORDS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_RECORDS_H_

#include <lockd/lock_mode.h>
#include <lockd/outcomes.h>
#include <lockd/view/records.h>

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_RECORDS_H_
