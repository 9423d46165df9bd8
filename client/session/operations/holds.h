// Holds: the operations from their grant until the server confirms their release. This class owns
// the states Holding and Releasing: deadlines, releases, revocation, and session tickets.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_HOLDS_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_HOLDS_H_

#include "client/session/context.h"
#include "client/session/operations/conversions.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/reconciler.h"
#include "client/session/operations/request_sender.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client::pb {
class Grant;
class SessionTicket;
}  // namespace lockd::client::pb

namespace lockd::client {

class Holds {
 public:
  // The arguments must outlive this object.
  Holds(SessionContext& context, OperationTable& table, RequestSender& sender,
        Reconciler& reconciler, Conversions& conversions)
      : context_(context),
        table_(table),
        sender_(sender),
        reconciler_(reconciler),
        conversions_(conversions) {}

  // -- Grants. `acquire` must be in the state Acquiring. --
  // Turns the acquire into a hold and reports the grant to the caller.
  void Begin(LocalTime now, Operation& acquire, const pb::Grant& grant);
  // Releases a grant that the caller will never see.
  void ReleaseUndelivered(Operation& acquire, const pb::Grant& grant);

  // -- Calls; see SessionFsm. --
  bool Release(LocalTime now, OperationId hold, bool is_unused);
  [[nodiscard]] bool IsHeld(OperationId hold, LocalTime now) const;
  [[nodiscard]] LocalTime SafeUntil(OperationId hold) const;

  // -- Events. `operation` must be in the state Holding or Releasing. --
  // A hold has reached `max_hold`, or a release has had no reply within the operation timeout.
  void OnTimeout(Operation& operation);
  // Reports the loss to the caller and removes the operation.
  void OnSessionEnded(Operation& operation);
  // Takes the place of a close for this hold: reports its end to the caller, and releases it.
  void ReleaseAtClose(Operation& operation);
  // Completes the release, or repeats it if the hold has been converted.
  void OnReleaseReply(Operation& operation, ReleaseStatus status);

  // -- Marks. Every keep-alive reply repeats them, so a mark may be ignored for the moment. --
  // An operator has ended the hold. Reports the loss. Release or the close confirms it to the server.
  void OnRevoked(Sequence acquire_id);
  // Another request waits for the hold. Notifies the holder, unless it has been notified before.
  void OnWanted(Sequence acquire_id);

  // -- Session tickets --
  // Writes the holds, and the ids of holds that have ended here but perhaps not at the server.
  // Returns false if a hold is being converted, because its acquire id is then unknown.
  [[nodiscard]] bool WriteTo(pb::SessionTicket* ticket) const;
  // Restores the holds of a ticket. The caller learns of them in OnTakenOver().
  void ReadFrom(const pb::SessionTicket& ticket);
  // Called after the first attach: reports each remaining hold as a granted acquire.
  void OnTakenOver();

 private:
  // Returns the operation with this id; for the id of a conversion, the hold that it converts.
  [[nodiscard]] Operation* FindMarked(Sequence acquire_id);
  void Deliver(Operation& operation, const Holding& hold);
  void StartRelease(Operation& operation, const Releasing& release);
  // Makes sure that neither a reconcile nor a close releases a lost hold before `until`.
  void LeaveToEnd(Sequence acquire_id, ClusterTime until);
  // Releases a hold of which only the acquire id is known.
  void ReleaseById(Sequence acquire_id);
  void ReportRelease(Operation& operation, ReleaseStatus status);

  SessionContext& context_;
  OperationTable& table_;
  RequestSender& sender_;
  Reconciler& reconciler_;
  Conversions& conversions_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_HOLDS_H_
