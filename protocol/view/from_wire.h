// Converts wire enums for clients, with safe substitutes for values from a newer server.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_FROM_WIRE_H_
#define LOCKD_PROTOCOL_VIEW_FROM_WIRE_H_

#include "protocol/base/hold_end.h"
#include "protocol/base/lock_mode.h"

namespace lockd::pb {
enum HoldEnd : int;
enum LockMode : int;
}  // namespace lockd::pb

namespace lockd {

// An unknown mode becomes kExclusive, so that the client assumes no sharing.
[[nodiscard]] LockMode FromWire(pb::LockMode mode);
// An unknown reason becomes kUnknown, so that the client does not assume a clean release.
[[nodiscard]] HoldEnd FromWire(pb::HoldEnd end);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_FROM_WIRE_H_
