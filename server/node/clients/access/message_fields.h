// Converts requests, replies and events into log fields.
//
// Only fields on an allowlist are converted. So secrets and lock values never reach a log, even if
// the protocol gains new fields.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_MESSAGE_FIELDS_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_MESSAGE_FIELDS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"
#include "server/node/types.h"

namespace lockd::node {

// Sets the field with this key, adding it if necessary.
void SetField(absl::string_view key, std::string value, Fields* fields);
// Adds the fields of `message` that are set and on the allowlist.
void AddMessageFields(const google::protobuf::Message& message, Fields* fields);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_MESSAGE_FIELDS_H_
