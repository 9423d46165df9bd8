// Operations: the acquires, holds, conversions and value changes of a session, and the requests
// that carry them to the leader. This class decodes the replies and routes each call, reply and
// timer to the part that handles it. A part uses only parts that are listed below it:
//
//   Acquires         acquire requests until their final outcome
//   ValueChanges     changes of a hold's value
//   Holds            grants, releases, revocation and session tickets
//   Conversions      changes of a hold's mode
//   RequestSender    backpressure, resending and encoding
//   Reconciler       the list of live acquire ids that follows each attach
//   AcquireQueue     acquires and conversions that are not sent yet
//   RequestWindow    sequence numbers and unanswered requests
//   OperationTable   storage, indexes and timers; operation.h has the states
//
// Results go to SessionContext::actions. The functions that handle a frame return false if the
// server has violated the protocol.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "client/session/context.h"
#include "client/session/operations/acquire_queue.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/operations/acquires.h"
#include "client/session/operations/conversions.h"
#include "client/session/operations/holds.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/reconciler.h"
#include "client/session/operations/request_sender.h"
#include "client/session/operations/request_window.h"
#include "client/session/operations/value_changes.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"

namespace lockd::client::pb {
class SessionTicket;
}

namespace lockd::client {

struct FirstAcquire;

class Operations {
 public:
  // The first request gets the sequence number after `used`. `context` must outlive this object.
  Operations(SessionContext& context, Sequence used);
  Operations(const Operations&) = delete;
  Operations& operator=(const Operations&) = delete;

  // -- Calls; see SessionFsm. --
  OperationId Acquire(LocalTime now, const AcquireSpec& spec) { return acquires_.Start(now, spec); }
  void Cancel(OperationId acquire);
  bool Release(LocalTime now, OperationId hold, bool is_unused) {
    return holds_.Release(now, hold, is_unused);
  }
  OperationId SetValue(LocalTime now, OperationId hold, std::string value) {
    return value_changes_.Start(now, hold, std::move(value));
  }
  OperationId Convert(LocalTime now, OperationId hold, LockMode mode, ConvertOptions options) {
    return conversions_.Start(now, hold, mode, std::move(options));
  }
  [[nodiscard]] bool IsHeld(OperationId hold, LocalTime now) const {
    return holds_.IsHeld(hold, now);
  }
  [[nodiscard]] LocalTime SafeUntil(OperationId hold) const { return holds_.SafeUntil(hold); }
  [[nodiscard]] const AcquireSpec* FindSpec(OperationId hold) const;

  // -- Session tickets; see Holds. ReadFrom() must be the first call. --
  [[nodiscard]] bool WriteTo(pb::SessionTicket* ticket) const;
  void ReadFrom(const pb::SessionTicket& ticket);
  void OnTakenOver() { holds_.OnTakenOver(); }

  // -- Time and the end of the session --
  // Handles all timers that are due.
  void OnTime(LocalTime now);
  // Ends all operations, because the session is over or closing.
  void EndAll();
  // Called when the session starts to close. Completes all operations for their callers, but keeps
  // tracking acquires with `at_least` that may have been granted, so that such a grant can be
  // released as unused. The close itself would release it as used, which would delay its names
  // although no work was done. Unused releases with `at_least` continue for the same reason.
  // A reconcile ends the other acquires. The close would release their grants as used, which would
  // erase the record of how the previous hold ended.
  // If the session must stay open at the server, it releases all holds and cancels all acquires.
  void EndAllButGrantsOnTheWay();

  // -- Sending --
  // Called when the session has attached to a node, which accepts `in_flight_max` requests at a
  // time. Requests that were in flight on the previous connection will be sent again.
  void OnNewLink(size_t in_flight_max);
  // Sends what the limits allow: first the resends, then releases, cancels and value changes, then
  // acquires. Call it only while the session is attached.
  void SendDue(LocalTime now);
  // Returns the session's first request if it is waiting, for the open to carry. Unless
  // OnFirstReply follows, it is sent again like any unanswered request.
  [[nodiscard]] FirstAcquire TakeFirstAcquire(LocalTime now);

  // -- Frames --
  // Applies the marks and outcomes that the session has missed, and reconciles.
  bool OnAttachReply(LocalTime now, const pb::AttachSessionReply& reply);
  // Returns the request that a reply belongs to. Returns null if the request has been settled in
  // another way, for example an acquire by the reply to its cancel.
  [[nodiscard]] Request* FindInFlight(uint32_t request_id);
  bool OnReply(LocalTime now, Request& request, const FrameView& frame);
  bool OnFirstReply(LocalTime now, const pb::AcquireReply& reply);
  bool OnError(LocalTime now, Request& request, const pb::Error& error);
  bool OnOutcome(LocalTime now, const pb::AcquireOutcome& outcome) {
    return acquires_.OnOutcome(now, outcome);
  }
  // Handles the lists of revoked and wanted holds from a push, an attach or a keep-alive.
  bool OnMarks(const pb::HoldMarks& marks);

  // -- State --
  [[nodiscard]] Stake stake() const;
  // When OnTime() is due.
  [[nodiscard]] LocalTime next_timer() const { return table_.next_timer(); }
  // When SendDue() is due because a pause ends.
  [[nodiscard]] LocalTime resume_at() const { return sender_.resume_at(); }
  [[nodiscard]] bool IsEmpty() const { return table_.size() == 0; }
  // Returns true if all operations are holds and every request has been answered.
  [[nodiscard]] bool IsIdle() const {
    return table_.size() == hold_count() && window_.unanswered() == 0;
  }
  // Returns true if the cluster may have granted an acquire without this session's knowledge.
  [[nodiscard]] bool HasOpenWaits() const {
    return std::ranges::any_of(table_.slots(), &Operation::awaits_outcome);
  }
  [[nodiscard]] size_t hold_count() const { return table_.count<Holding>(); }

 private:
  void End(Operation& operation);
  void WithdrawWaits();
  bool OnReleaseReply(Request& request, const pb::ReleaseReply& reply);
  bool OnSetValueReply(Request& request, const pb::SetValueReply& reply);

  SessionContext& context_;
  OperationTable table_;
  RequestWindow window_;
  AcquireQueue queue_;
  Reconciler reconciler_;
  RequestSender sender_;
  Conversions conversions_;
  Holds holds_;
  ValueChanges value_changes_;
  Acquires acquires_;

  // The frequent replies are parsed into these messages, which reuse their memory.
  pb::AcquireReply acquire_reply_;
  pb::ReleaseReply release_reply_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_
