// What values on the wire mean here.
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

// A mode that came after this client counts as exclusive, which promises nothing to anybody.
[[nodiscard]] LockMode FromWire(pb::LockMode mode);
// What came after this client is some end that was no release.
[[nodiscard]] HoldEnd FromWire(pb::HoldEnd end);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_FROM_WIRE_H_
