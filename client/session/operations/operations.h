// Operations: the acquires and holds of a session, and the requests that carry them to the leader.
//
//   called ─► kLocal ─► kUnanswered ─► kQueued ─► kHeld ─► kReleasing
//
// Any of the first three ends by a final outcome. An *abandoned* acquire has completed for its
// caller and lives on here until the server can no longer hold anything for it: it is cancelled,
// and released if it was granted.
//
// A *conversion* is an acquire too. Instead of making a hold it changes the mode of one, which from
// then on goes by the conversion's acquire id (operation_conversions.cc).
//
// A change of a hold's value is an operation of its own, kSettingValue from the call to the answer.
// Of those of one hold, one at a time is on its way, so that they take effect in order.
//
// Of the link it knows only that there is a new one. A frame function that returns false says that
// no correct leader sends this.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/operations/asked.h"
#include "client/session/operations/request_window.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"

namespace lockd::pb {
class AcquireOutcome;
class AcquireReply;
class AttachSessionReply;
class CancelReply;
class Error;
class Grant;
class HoldMarks;
class ReleaseReply;
class SessionTicket;
class SetValueReply;
}  // namespace lockd::pb

namespace lockd::client {

class Operations {
 public:
  // Sequences up to `used` count as used. `context` outlives it.
  Operations(SessionContext& context, Sequence used) : context_(context), window_(used) {}

  // -- what callers ask for, as SessionFsm says --
  OperationId Acquire(LocalTime now, const Asked& asked);
  void Cancel(OperationId acquire);
  bool Release(LocalTime now, OperationId hold, bool is_unused);
  OperationId SetValue(LocalTime now, OperationId hold, std::string value);
  OperationId Convert(LocalTime now, OperationId hold, LockMode mode,
                      std::chrono::milliseconds wait);
  [[nodiscard]] bool IsHeld(OperationId hold, LocalTime now) const;
  [[nodiscard]] LocalTime SafeUntil(OperationId hold) const;

  // -- tickets (operation_tickets.cc) --
  // False: a hold is being converted, and it is not known by which id it goes. Besides the holds it
  // names those that are over here, and perhaps not yet at the server.
  [[nodiscard]] bool WriteTo(pb::SessionTicket* ticket) const;
  // Before anything else: these are holds from the attach on, when each completes as an acquire.
  void ReadFrom(const pb::SessionTicket& ticket);
  void OnTakenOver();
  [[nodiscard]] const Asked* FindAsked(OperationId hold) const {
    const Operation* operation = Find(hold);
    return operation == nullptr ? nullptr : &operation->asked;
  }

  // Completes all whose time is up.
  void OnTime(LocalTime now);
  // The session is over, or closing: so is everything in it.
  void EndAll();
  // The same for callers. But when a session closes, its holds count as released, and so a grant
  // that nobody knows of would close its names for `at_least`. Such acquires are settled first.
  void EndAllButGrantsOnTheWay();
  [[nodiscard]] bool IsEmpty() const { return operation_count_ == 0; }

  // -- requests --
  // The session is attached to a node that takes so many requests at a time. What was in flight on
  // the last link goes out again.
  void OnNewLink(size_t in_flight_max);
  // The session was open before: learns what became of the acquires meanwhile, and reconciles.
  bool OnAttachReply(LocalTime now, const pb::AttachSessionReply& reply);
  // While attached: sends what may be sent.
  void SendDue(LocalTime now);

  // The request that this reply answers. Null: it was answered in another way meanwhile (an acquire
  // by its cancel), and nothing is left to learn.
  [[nodiscard]] Request* FindInFlight(uint32_t request_id);
  bool OnReply(LocalTime now, Request& request, const FrameView& frame);
  bool OnError(LocalTime now, Request& request, const pb::Error& error);
  // A final outcome of a queued acquire, from a push or an attach.
  bool OnOutcome(LocalTime now, const pb::AcquireOutcome& outcome);
  // Which holds others wait for, or an operator has ended: from a push, an attach or a keep-alive.
  bool OnMarks(const pb::HoldMarks& marks);

  [[nodiscard]] Stake stake() const;
  // When OnTime is due.
  [[nodiscard]] LocalTime next_timer() const {
    return timers_.empty() ? kNeverLocal : timers_.begin()->first;
  }
  // When SendDue is due, because the server has asked for a pause.
  [[nodiscard]] LocalTime resume_at() const { return resume_at_; }
  // No acquire without final outcome, no release or change of a value without answer.
  [[nodiscard]] bool IsIdle() const {
    return operation_count_ == hold_count_ && window_.unanswered() == 0;
  }
  [[nodiscard]] size_t hold_count() const { return hold_count_; }

 private:
  enum class Phase : uint8_t {
    kFree,
    kLocal,
    kUnanswered,
    kQueued,
    kHeld,
    kReleasing,
    kSettingValue
  };
  struct Operation {
    // Whether the server may still give a final outcome.
    [[nodiscard]] bool is_open() const {
      return phase == Phase::kUnanswered || phase == Phase::kQueued;
    }

    OperationId id;
    Phase phase = Phase::kFree;
    bool abandoned = false;
    bool is_unused = false;     // kReleasing: nobody has worked under it
    bool is_revoked = false;    // by an operator; perhaps before the grant is known here
    bool is_wanted = false;     // the same, by whoever waits for it
    bool caller_waits = false;  // for the release, or the change of a value, to complete
    bool is_conversion = false;
    Asked asked;                               // of a change: only the value
    std::chrono::milliseconds server_wait{0};  // what was left when the request was first sent
    LocalTime called_at;
    LocalTime timer = kNeverLocal;  // its entry in timers_
    Sequence sequence;              // its acquire id; zero while kLocal
    LocalTime first_sent_at;
    Grant grant;
    ClusterTime granted_at;
    ClusterTime ends_at;  // its maximum, as the server says it; zero: none
    LocalTime hold_deadline = kNeverLocal;
    OperationId value_change;  // of a hold: the last one; of a change: the one after it
    OperationId conversion;    // of a hold: the one under way
    OperationId hold;          // of a change or a conversion: whose
    // Of a release, a change or a conversion: the acquire id by which its request names the hold.
    Sequence target;
    std::optional<ConvertStatus> if_cancelled;  // of a conversion that is being cancelled
  };
  struct ReconcileBatch {
    Sequence sequence{};  // of its request
    Sequence after;
    Sequence watermark;
    std::vector<Sequence> live{};
  };

  // operations.cc: what becomes of them.
  Operation* Find(OperationId id);
  [[nodiscard]] const Operation* Find(OperationId id) const;
  Operation& NewOperation(LocalTime now);
  void Free(Operation& operation);
  void SetTimer(Operation& operation, LocalTime at);
  void OnTimer(Operation& operation);
  void End(Operation& operation);
  void LeaveToServer(const Operation& operation);
  void ForgetEndedWaiting();
  void Complete(Operation& operation, AcquireStatus status, absl::string_view message,
                int64_t retry_after_ms);
  void EndWithoutHold(Operation& operation, AcquireStatus status, absl::string_view message,
                      int64_t retry_after_ms);
  void Abandon(Operation& operation, AcquireStatus status, absl::string_view message);
  static void SetGrant(Operation& operation, const pb::Grant& grant);
  void OnGranted(LocalTime now, Operation& operation, const pb::Grant& grant);
  void StartRelease(Operation& operation, Sequence by);
  void QueueAcquire(LocalTime now, Operation& operation);
  void SendValueChange(OperationId change);
  void SendEarlyValueChanges();
  void EndValueChange(Operation& change, SetValueStatus status);

  // operation_conversions.cc
  void OnConversionSent(Operation& conversion);
  void OnConverted(Operation& conversion, const pb::Grant& grant);
  void EndConversion(Operation& conversion, ConvertStatus status, absl::string_view message,
                     int64_t retry_after_ms);
  void EndConversionOf(Operation& hold);
  bool NamesAnew(Operation& request, const Operation& hold) const;

  // operation_marks.cc: what others want of the holds.
  void OnRevoked(Sequence acquire);
  void ReleaseById(Sequence acquire);
  void OnWanted(Sequence acquire);

  // operation_requests.cc
  [[nodiscard]] bool HasRoomFor(RequestKind kind) const;
  bool WaitsForLevel(Operation& operation);
  bool MayGo(LocalTime now, LocalTime from);
  void SendAcquire(LocalTime now, Operation& operation);
  void SendRequest(LocalTime now, Request& request);
  void Reconcile(LocalTime now);
  void BuildReconciles();

  // operation_replies.cc
  bool OnAcquireReply(LocalTime now, Request& request, const pb::AcquireReply& reply);
  bool OnReleaseReply(Request& request, const pb::ReleaseReply& reply);
  bool OnCancelReply(LocalTime now, Request& request, const pb::CancelReply& reply);
  bool OnSetValueReply(Request& request, const pb::SetValueReply& reply);
  void OnRefused(Operation& operation, int result, absl::string_view detail,
                 int64_t retry_after_ms);
  void Settle(Operation& operation);
  void AcknowledgeOutcome(Sequence acquire);

  SessionContext& context_;

  std::vector<Operation> operations_;  // a slab; an OperationId has the place in its low bits
  std::vector<uint32_t> free_operations_;
  uint64_t next_operation_ = 1;
  size_t operation_count_ = 0;
  size_t hold_count_ = 0;
  absl::btree_set<std::pair<LocalTime, OperationId>> timers_;
  absl::flat_hash_map<Sequence, OperationId> by_sequence_;  // an index: never walked

  std::deque<OperationId> waiting_;  // kLocal acquires in order; may name ended ones
  size_t waiting_count_ = 0;         // live ones in waiting_
  std::deque<std::pair<RequestKind, OperationId>> urgent_;  // all others to send
  size_t value_change_count_ = 0;
  std::vector<OperationId> early_value_changes_;  // until the cluster's feature level is known

  // The last ones, for their memory.
  pb::AcquireReply acquire_reply_;
  pb::ReleaseReply release_reply_;

  RequestWindow window_;
  size_t in_flight_max_ = 0;
  // After RESOURCE_EXHAUSTED nothing of that kind is sent before.
  LocalTime acquires_from_;
  std::string acquires_refused_;  // why, in the server's words; empty once it takes them again
  LocalTime others_from_;
  LocalTime resume_at_ = kNeverLocal;  // when the first of those that wait for it may go

  std::vector<ReconcileBatch> reconciles_;  // of one attach, until all are answered
  size_t reconciles_unanswered_ = 0;
  std::deque<Sequence> left_to_server_;  // holds that are over here, and may not be there yet
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_OPERATIONS_H_
