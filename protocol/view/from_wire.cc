#include "protocol/view/from_wire.h"

#include "protocol/enum_wire.h"

namespace lockd {

LockMode FromWire(pb::LockMode mode) {
  return ParseWire(mode).value_or(LockMode::kExclusive);
}

HoldEnd FromWire(pb::HoldEnd end) {
  return ParseWire(end).value_or(HoldEnd::kUnknown);
}

}  // namespace lockd
