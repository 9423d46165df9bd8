// SessionLifecycle: opens, renews and ends sessions.
//
//   live ──► ended ──► settled ──► forgotten
//
// An ended session loses its holds and waiters, which can take several entries. If it has replies
// or outcomes that a client may still ask for, it is then kept as settled until a minute after it
// ended. See "Sessions" in docs/internals/state.md for the rules.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_SESSION_LIFECYCLE_H_
#define LOCKD_SERVER_STATE_APPLY_SESSION_LIFECYCLE_H_

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/state/apply/absences.h"
#include "server/state/apply/apply_context.h"
#include "server/state/apply/budget.h"
#include "server/state/apply/granter.h"
#include "server/state/apply/releaser.h"
#include "server/state/apply/waiters.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class SessionLifecycle {
 public:
  SessionLifecycle(Tables& tables, ApplyContext& context, Waiters& waiters, Releaser& releaser,
                   Granter& granter, Absences& absences)
      : tables_(tables),
        context_(context),
        waiters_(waiters),
        releaser_(releaser),
        granter_(granter),
        absences_(absences) {}

  // The command must have passed ValidateCommand.
  CommandResult Apply(const OpenSession& command);
  CommandResult Apply(const AttachSession& command);
  CommandResult Apply(const TakeOverSession& command);
  CommandResult Apply(const KeepAlives& command);
  CommandResult Apply(const CloseSession& command);
  CommandResult Apply(const EndSession& command);
  CommandResult Apply(const Disconnect& command);
  CommandResult Apply(const AbandonSession& command);
  CommandResult Apply(const MarkAbsent& command);

  // Handles a session's deadline: ends a live session, continues the clean-up of an ended one, or
  // forgets a settled one. If the budget runs out, the deadline stays due, and the next entry
  // continues.
  void Expire(SessionSlot slot, Budget* budget);

  // Forgets a new session that has no acquires, without an event.
  void Discard(SessionId session);

  // Ends all sessions and removes all waiters, without events, for a restore from a backup
  // (refounding.h). Holds remain until the returned time, which is now plus LongestTtlMs() and
  // the margin for clock drift.
  ClusterTime EndAllForRefounding();
  // Returns the longest TTL that the state knows of. Visits every session.
  [[nodiscard]] int64_t LongestTtlMs() const;

  // Arms the deadline of a session that was just added to the table.
  void ArmDeadline(SessionSlot slot);

 private:
  CommandResult Attach(SessionSlot slot);
  CommandResult CloseByNonce(SessionSlot slot, const CloseSession& command);
  // Returns kNone if the session exists, is live, and `epoch` is its current connection.
  [[nodiscard]] Refusal CheckConnection(SessionSlot slot, ConnectionEpoch epoch) const;
  // Ends a session for a command. The clean-up gets a separate budget, and later
  // entries do what exceeds it.
  void EndNow(SessionSlot slot, SessionEndReason reason);
  void BeginEnd(SessionSlot slot, SessionEndReason reason, ClusterTime deadline);
  // Removes the holds and waiters of an ended session while the budget lasts.
  void ContinueEnd(SessionSlot slot, Budget* budget);
  // Finishes an ended session that has no holds and no waiters. Keeps the session as settled if it
  // still has replies or outcomes, and forgets it if not.
  void Settle(SessionSlot slot);
  void Forget(SessionSlot slot);
  void EndForRefounding(SessionSlot slot, ClusterTime delayed_until);

  Tables& tables_;
  ApplyContext& context_;
  Waiters& waiters_;
  Releaser& releaser_;
  Granter& granter_;
  Absences& absences_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_SESSION_LIFECYCLE_H_
