// RequestSender: decides when a request may be sent, and encodes it from the state of its
// operation. It enforces the node's limit on requests in flight and its backpressure.
//
// Releases, cancels and changes of a value are *urgent*. They have a queue of their own, and
// acquires leave room for them in the window, so that acquires never hold back a request that frees
// a lock.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_REQUEST_SENDER_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_REQUEST_SENDER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "client/session/context.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/reconciler.h"
#include "client/session/operations/request_window.h"
#include "client/session/types.h"
#include "protocol/base/time.h"

namespace lockd::client {

class RequestSender {
 public:
  // The arguments must outlive the sender.
  RequestSender(SessionContext& context, const OperationTable& table, RequestWindow& window,
                const Reconciler& reconciler)
      : context_(context), table_(table), window_(window), reconciler_(reconciler) {}

  // Marks all unanswered requests for resending, and forgets the backpressure of the last node.
  void OnNewLink(size_t in_flight_max);
  // The server is overloaded and did not execute the request. It is resent after the pause, and
  // other requests of its class (acquires, or all others) wait as well.
  void OnOverloaded(LocalTime now, Request& request, int64_t pause_ms);

  void QueueUrgent(RequestKind kind, OperationId operation) {
    urgent_.emplace_back(kind, operation);
  }
  [[nodiscard]] size_t urgent_count() const { return urgent_.size(); }

  // Starts a round of sending: resends the unanswered requests that are not in flight, in order.
  void Resend(LocalTime now);
  // Sends urgent requests in order, as far as the window and backpressure allow.
  void SendUrgent(LocalTime now);
  [[nodiscard]] bool HasRoomForAcquire() const;
  // Returns false during a pause for acquires, and then schedules resume_at() for its end.
  [[nodiscard]] bool MaySendAcquire(LocalTime now) { return MaySend(now, acquires_paused_until_); }
  // Sends a request of the window now, regardless of the limits.
  void Send(LocalTime now, Request& request);

  // Returns the end of the earliest pause that has held back a request since the last Resend(), or
  // kNeverLocal if there is none.
  [[nodiscard]] LocalTime resume_at() const { return resume_at_; }

  void Clear();

 private:
  [[nodiscard]] bool MaySend(LocalTime now, LocalTime paused_until);
  [[nodiscard]] bool IsObsolete(const Request& request) const;

  SessionContext& context_;
  const OperationTable& table_;
  RequestWindow& window_;
  const Reconciler& reconciler_;

  std::deque<std::pair<RequestKind, OperationId>> urgent_;
  size_t in_flight_max_ = 0;
  LocalTime acquires_paused_until_;
  LocalTime others_paused_until_;
  LocalTime resume_at_ = kNeverLocal;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_REQUEST_SENDER_H_
