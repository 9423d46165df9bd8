// Converts a policy to and from its Protocol Buffers message.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_POLICY_WIRE_H_
#define LOCKD_PROTOCOL_POLICY_WIRE_H_

#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"

namespace lockd {

void FillPolicy(const Policy& policy, pb::Policy* wire);
// Does not validate. An unknown verb becomes a value that Validate rejects.
[[nodiscard]] Policy PolicyOf(const pb::Policy& wire);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_POLICY_WIRE_H_
