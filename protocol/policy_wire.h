// A policy on the wire, and back.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_POLICY_WIRE_H_
#define LOCKD_PROTOCOL_POLICY_WIRE_H_

#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"

namespace lockd {

void FillPolicy(const Policy& policy, pb::Policy* wire);
// Not validated: an unknown verb becomes one that Validate refuses.
[[nodiscard]] Policy PolicyOf(const pb::Policy& wire);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_POLICY_WIRE_H_
