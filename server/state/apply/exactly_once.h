// The exactly-once rules for mutations: Acquire, Release, SetValue, Cancel and Reconcile.
//
// A session remembers the reply to each mutation until the client acknowledges it. A retry gets the
// remembered reply and is not executed again. See "Exactly once" in docs/internals/state.md.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_EXACTLY_ONCE_H_
#define LOCKD_SERVER_STATE_APPLY_EXACTLY_ONCE_H_

#include <optional>

#include "protocol/base/ids.h"
#include "server/state/tables/reply_window.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

// The decision whether to refuse a mutation, to repeat its reply, or to execute it.
struct Admission {
  Refusal refusal = Refusal::kNone;
  SessionSlot session;
  Sequence acknowledged_through;     // what Acknowledge stores; meaningless after a refusal
  std::optional<ReplyValue> repeat;  // the reply, if the mutation was executed before
};

// Checks the session, epoch and sequence number of a mutation, and looks for a remembered reply.
// Changes nothing. Execute the mutation only if the result has neither `refusal` nor `repeat`.
[[nodiscard]] Admission Admit(const Tables& tables, const Acquire& command);
[[nodiscard]] Admission Admit(const Tables& tables, const Release& command);
[[nodiscard]] Admission Admit(const Tables& tables, const SetValue& command);
[[nodiscard]] Admission Admit(const Tables& tables, const Cancel& command);
[[nodiscard]] Admission Admit(const Tables& tables, const Reconcile& command);

// Drops the replies and outcomes that an admitted mutation acknowledges, if its session is live.
void Acknowledge(Tables& tables, const Admission& admission, const Mutation& mutation);

// Returns the final outcome of an acquire if the session remembers one. kQueued is not final.
[[nodiscard]] std::optional<AcquireResult> FinalOutcome(const Session& session, Sequence acquire);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_EXACTLY_ONCE_H_
