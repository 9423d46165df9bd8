// What logs show of requests, replies and events.
//
// Only fields that are listed by name are shown. So no secret reaches a log, and no value of a
// lock, whatever is added to the protocol.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_MESSAGE_FIELDS_H_
#define LOCKD_SERVER_NODE_ACCESS_MESSAGE_FIELDS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"
#include "server/node/types.h"

namespace lockd::node {

// Replaces a field with this key, or adds one.
void SetField(absl::string_view key, std::string value, Fields* fields);
// Those that are set.
void AddMessageFields(const google::protobuf::Message& message, Fields* fields);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_MESSAGE_FIELDS_H_
