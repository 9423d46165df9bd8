// The client's copy of the messages in lock.proto and ticket.proto, as lockd::client::pb.
//
// Ordinary generated code registers its names in a pool that the whole process shares, and aborts
// if they are already there. This copy is generated for the lite runtime, which registers nothing,
// and has a namespace of its own. A program can thus have any messages, including lockd's, and can
// load the client twice. Only the node needs reflection, and uses lockd::pb.
#ifndef LOCKD_PROTOCOL_CLIENT_MESSAGES_H_
#define LOCKD_PROTOCOL_CLIENT_MESSAGES_H_

#include "protocol/lite/lock.pb.h"
#include "protocol/lite/ticket.pb.h"

// These are clients of the node too.
namespace lockd::internal {
namespace pb = client::pb;
}
namespace lockd::api {
namespace pb = client::pb;
}
namespace lockd::http {
namespace pb = client::pb;
}

#endif  // LOCKD_PROTOCOL_CLIENT_MESSAGES_H_
