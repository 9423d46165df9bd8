// Acquires: the acquire requests of a session, from the call to the server's final outcome. A grant
// is passed on to Holds. Conversions use the same requests, and their results go to Conversions.
//
// If the caller cancels or times out after the request was sent, the acquire is *abandoned*: the
// caller gets its result at once, the request is cancelled at the server, and a grant that arrives
// anyway is released.
//
// Functions that take an `operation` require the state Acquiring or Converting. The frame handlers
// that return bool return false if the server has violated the protocol.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRES_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRES_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/operations/acquire_queue.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/operations/conversions.h"
#include "client/session/operations/holds.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_sender.h"
#include "client/session/operations/request_window.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client::pb {
class AcquireOutcome;
class AcquireReply;
class CancelReply;
class Error;
class Grant;
}  // namespace lockd::client::pb

namespace lockd::client {

class Acquires {
 public:
  // The arguments must outlive this object.
  Acquires(SessionContext& context, OperationTable& table, RequestWindow& window,
           AcquireQueue& queue, RequestSender& sender, Conversions& conversions, Holds& holds)
      : context_(context),
        table_(table),
        window_(window),
        queue_(queue),
        sender_(sender),
        conversions_(conversions),
        holds_(holds) {}

  // Queues an acquire, or completes it at once if it cannot succeed.
  OperationId Start(LocalTime now, const AcquireSpec& spec);
  // Sends queued requests in the order of their calls, as far as the sender allows.
  void SendQueued(LocalTime now);
  // Moves the request at the front of the queue to the window, without sending it.
  Request& TakeQueued(LocalTime now);

  // Completes an acquire with `status`, and cancels its request if that has been sent. A conversion
  // that has been sent completes later (Conversions::Cancel). Does nothing if the operation is
  // already abandoned.
  void Abandon(Operation& operation, AcquireStatus status, absl::string_view message);
  void OnTimeout(Operation& operation);
  // Reports kSessionLost to the caller and removes the operation.
  void OnSessionEnded(Operation& operation);

  bool OnReply(LocalTime now, Request& request, const pb::AcquireReply& reply);
  bool OnCancelReply(LocalTime now, Request& request, const pb::CancelReply& reply);
  // Handles the final outcome of a queued request, from a push or from the reply to an attach.
  bool OnOutcome(LocalTime now, const pb::AcquireOutcome& outcome);
  // Handles the errors INVALID_ARGUMENT and PERMISSION_DENIED.
  void OnRejected(Request& request, const pb::Error& error);

  // Sets the server's reason for not accepting acquires, which callers see if they time out. The
  // next reply to an acquire clears it.
  void set_overload_message(absl::string_view message) {
    overload_message_.assign(message.data(), message.size());
  }

 private:
  void Report(OperationId acquire, AcquireStatus status, absl::string_view message,
              int64_t retry_after_ms = 0);
  // Ends the operation without a grant.
  void Fail(Operation& operation, AcquireStatus status, absl::string_view message,
            int64_t retry_after_ms = 0);
  // Applies a final result. `Result` is pb::AcquireReply or pb::AcquireOutcome.
  template <typename Result>
  void OnFinalResult(LocalTime now, Operation& operation, const Result& result,
                     int64_t retry_after_ms);
  void OnGranted(LocalTime now, Operation& operation, const pb::Grant& grant);
  void Settle(const Operation& operation);
  void Acknowledge(Sequence acquire_id);

  SessionContext& context_;
  OperationTable& table_;
  RequestWindow& window_;
  AcquireQueue& queue_;
  RequestSender& sender_;
  Conversions& conversions_;
  Holds& holds_;
  std::string overload_message_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRES_H_
