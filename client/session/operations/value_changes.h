// ValueChanges: the operations that replace the value of a hold.
//
// Each hold has at most one change in flight, so that its changes take effect in the order of the
// calls.
//
// Functions that take a `change` require an operation in the state SettingValue.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_VALUE_CHANGES_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_VALUE_CHANGES_H_

#include <string>

#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/operations/conversions.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_sender.h"
#include "client/session/types.h"
#include "protocol/base/time.h"

namespace lockd::client {

class ValueChanges {
 public:
  // The arguments must outlive this object.
  ValueChanges(SessionContext& context, OperationTable& table, RequestSender& sender,
               const Conversions& conversions)
      : context_(context), table_(table), sender_(sender), conversions_(conversions) {}

  // Queues a change, or completes it at once if it cannot succeed.
  OperationId Start(LocalTime now, OperationId hold, std::string value);
  // Completes the change with the server's result, or repeats it if the hold has been converted.
  void OnReply(Operation& change, SetValueStatus status, absl::string_view limit_message);
  // Reports kUnavailable to the caller. The request continues.
  void OnTimeout(Operation& change);
  // Reports kSessionLost to the caller and removes the change.
  void OnSessionEnded(Operation& change);

 private:
  void Report(Operation& change, SetValueStatus status, absl::string_view message = {});
  void Finish(Operation& change, SetValueStatus status, absl::string_view message = {});

  SessionContext& context_;
  OperationTable& table_;
  RequestSender& sender_;
  const Conversions& conversions_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_VALUE_CHANGES_H_
