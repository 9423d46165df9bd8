// LockCommands: applies the commands that act on locks.
//
// It decides whether a request is granted, queued or refused, and leaves the bookkeeping to Holds,
// Waiters and Releaser. All commands except Unlock take effect exactly once (exactly_once.h).
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_LOCK_COMMANDS_H_
#define LOCKD_SERVER_STATE_APPLY_LOCK_COMMANDS_H_

#include <optional>
#include <vector>

#include "server/state/apply/apply_context.h"
#include "server/state/apply/contention_notices.h"
#include "server/state/apply/granter.h"
#include "server/state/apply/holds.h"
#include "server/state/apply/releaser.h"
#include "server/state/apply/waiters.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class LockCommands {
 public:
  LockCommands(Tables& tables, ApplyContext& context, ContentionNotices& notices, Holds& holds,
               Waiters& waiters, Releaser& releaser, Granter& granter)
      : tables_(tables),
        context_(context),
        notices_(notices),
        holds_(holds),
        waiters_(waiters),
        releaser_(releaser),
        granter_(granter) {}

  // The command must have passed ValidateCommand.
  CommandResult Apply(const Acquire& command);
  CommandResult Apply(const Release& command);
  CommandResult Apply(const SetValue& command);
  CommandResult Apply(const Cancel& command);
  CommandResult Apply(const Reconcile& command);
  CommandResult Apply(const Unlock& command);

 private:
  // Refuses a mutation, repeats its reply, or executes it and remembers the reply.
  template <typename C>
  CommandResult ExecuteOnce(const C& command);
  AcquireResult Execute(SessionSlot session, const Acquire& command);
  ReleaseResult Execute(SessionSlot session, const Release& command);
  SetValueResult Execute(SessionSlot session, const SetValue& command);
  CancelResult Execute(SessionSlot session, const Cancel& command);
  // Returns nullopt if it has paused, because it would end more than kReconcileUnitsMax allows.
  std::optional<ReconcileResult> Execute(SessionSlot session, const Reconcile& command);

  AcquireResult Convert(SessionSlot session, const Acquire& command);
  // Looks for a deadlock through a new waiter, and stores the cycle in `cycle_`. If there is a
  // cycle, removes the waiter and returns true. The exception is a request with `is_inherited`: its
  // owner only possibly waits for it, so the request stays queued and the result is false.
  bool RemoveIfDeadlocked(WaiterSlot waiter);
  // Forgets the session's revoked acquires that are in the range of the Reconcile but not in its
  // `live_acquires`. By omitting them, the client confirms that it knows they have ended.
  void ConfirmRevoked(SessionSlot session, const Reconcile& command);

  // Returns false if `token` is below the one that the restore has printed.
  bool EndRestoreDelay(FencingToken token);

  Tables& tables_;
  ApplyContext& context_;
  ContentionNotices& notices_;
  Holds& holds_;
  Waiters& waiters_;
  Releaser& releaser_;
  Granter& granter_;
  // The cycle found by the current Acquire. It is not part of the remembered reply.
  std::vector<CycleStep> cycle_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_LOCK_COMMANDS_H_
