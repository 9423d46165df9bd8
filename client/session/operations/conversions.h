// Conversions: the operations that change the mode of a hold.
//
// A conversion travels as an acquire, so Acquires sends it and interprets the replies. When the
// server grants it, the hold takes over the acquire id of the conversion:
//
//   client   old id ───────────────────────────► new id
//               └─ convert ──►          ┌─ granted ─►
//   server   old id ──────────► new id ─┘
//
// In between, the client cannot know which id is valid. A reconcile therefore lists both, and a
// request that fails with the old id is repeated with the new one.
//
// Functions that take a `conversion` require an operation in the state Converting.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_CONVERSIONS_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_CONVERSIONS_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/operations/acquire_queue.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_sender.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client::pb {
class Grant;
}

namespace lockd::client {

class Conversions {
 public:
  // The arguments must outlive this object.
  Conversions(SessionContext& context, OperationTable& table, AcquireQueue& queue,
              RequestSender& sender)
      : context_(context), table_(table), queue_(queue), sender_(sender) {}

  // Queues a conversion, or completes it at once if it is invalid or changes nothing.
  OperationId Start(LocalTime now, OperationId hold, LockMode mode, ConvertOptions options);
  // Called before the request is first sent. From then on the server may admit holders that the old
  // mode excluded, so the caller is notified of the mode that it can still rely on.
  void OnSending(Operation& conversion);
  // Gives the hold its new mode, token and acquire id, and finishes the conversion.
  void OnGranted(Operation& conversion, const pb::Grant& grant);
  // Reports the result and the final mode of the hold, and removes the conversion.
  void Finish(Operation& conversion, ConvertStatus status, absl::string_view message = "",
              int64_t retry_after_ms = 0);
  // Cancels a conversion that has been sent. The caller must learn which mode it holds, so the
  // conversion completes only when the server's outcome arrives. If the cancel has succeeded, the
  // result is `status`.
  void Cancel(Operation& conversion, ConvertStatus status);

  // Call this when a hold ends on the client. If it is being converted, the conversion completes
  // with kNoHold.
  void OnHoldEnded(const Holding& hold);
  // Call this when the server has not found the hold under `*target`. If the hold may have another
  // acquire id by now, stores that id in `*target` and returns true: the request must be repeated.
  [[nodiscard]] bool Retarget(Operation& hold, Sequence* target) const;

 private:
  SessionContext& context_;
  OperationTable& table_;
  AcquireQueue& queue_;
  RequestSender& sender_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_CONVERSIONS_H_
