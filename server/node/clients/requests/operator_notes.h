// Logs the holds and sessions that operators end by force.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_OPERATOR_NOTES_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_OPERATOR_NOTES_H_

#include "absl/strings/string_view.h"
#include "server/node/outbox.h"
#include "server/state/lock_database.h"
#include "server/state/types.h"

namespace lockd::node {

// Logs one line for each Unlock and EndSession of an applied entry that ended or revoked a hold or
// a session. The line names the hold or session, its owner, the operator and the reason. `payload`
// is the entry's batch, `result` its result, and `database` the state after it. Names and reasons
// are not escaped here, because the logger does that.
void NoteOperators(absl::string_view payload, const state::ApplyResult& result,
                   const state::LockDatabase& database, Outbox* outbox);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_OPERATOR_NOTES_H_
