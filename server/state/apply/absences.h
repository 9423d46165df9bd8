// Absences: makes the waits of a session absent when its client is gone, and present when it attaches.
//
// A session may have many acquires, so a *sweep* visits them within the entry's budget, and later
// entries continue it. Meanwhile, Granter checks the session itself before each grant. See "Absent
// waiters" in docs/internals/state.md for the rules.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_ABSENCES_H_
#define LOCKD_SERVER_STATE_APPLY_ABSENCES_H_

#include "server/state/apply/apply_context.h"
#include "server/state/apply/granter.h"
#include "server/state/apply/waiters.h"
#include "server/state/tables/tables.h"

namespace lockd::state {

class Absences {
 public:
  Absences(Tables& tables, ApplyContext& context, Waiters& waiters, Granter& granter)
      : tables_(tables), context_(context), waiters_(waiters), granter_(granter) {}

  // Starts a sweep if this changes the session, which must be live.
  void Set(SessionSlot slot, bool is_absent) {
    if (tables_.sessions[slot].is_absent != is_absent) Sweep(slot, is_absent, kFirstSequence);
  }
  // Runs after the commands of an entry, so that one long sweep does not delay their short ones.
  void ContinueSweeps();
  [[nodiscard]] bool has_backlog() const { return !tables_.sessions.unswept().empty(); }

 private:
  void Sweep(SessionSlot slot, bool is_absent, Sequence from);

  Tables& tables_;
  ApplyContext& context_;
  Waiters& waiters_;
  Granter& granter_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_ABSENCES_H_
