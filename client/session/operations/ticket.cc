#include "client/session/operations/ticket.h"

#include "protocol/client_messages.h"
#include "protocol/enum_wire.h"

namespace lockd::client {

AcquireSpec MakeAcquireSpec(const pb::AcquireRequest& wire) {
  AcquireSpec spec{.name = wire.name()};
  AcquireOptions& options = spec.options;
  options.max_hold = std::chrono::milliseconds(wire.max_hold_ms());
  options.mode = FromWire(wire.mode());
  options.permits = wire.permits();
  options.of = wire.of();
  options.at_least = std::chrono::milliseconds(wire.at_least_ms());
  options.lock_delay = std::chrono::milliseconds(wire.lock_delay_ms());
  options.wants_notice = wire.wants_notice();
  for (const pb::Claim& claim : wire.also()) {
    spec.also.push_back({.name = claim.name(),
                         .mode = FromWire(claim.mode()),
                         .permits = claim.permits(),
                         .of = claim.of()});
  }
  return spec;
}

}  // namespace lockd::client
