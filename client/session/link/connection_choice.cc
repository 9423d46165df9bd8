#include "client/session/link/connection_choice.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "client/session/link/timers.h"

namespace lockd::client {

void ConnectionChoice::OnHello(LocalTime now, const NodeHello& hello) {
  if (!hello.leader.is_zero() && std::exchange(named_leader_, hello.leader) != hello.leader)
    named_at_ = now;
}

void ConnectionChoice::OnTaken(const FoundConnection& found) {
  is_direct_ = found.hello.own_address == found.address;
  used_leader_ = found.hello.leader;
}

LocalTime ConnectionChoice::RelayAt(const PooledConnection& relay, LocalTime began_at) const {
  const NodeHello& hello = relay.hello;
  const bool is_new = !used_leader_.is_zero() && hello.leader != used_leader_;
  const bool has_accepted = std::ranges::any_of(connections_, [&](const PooledConnection& each) {
    return each.state >= PooledConnection::State::kConnected &&
           (each.hello.node == hello.leader || each.address == hello.leader_address);
  });
  int64_t wait_ns = 0;
  if (hello.leader_address != relay.address && (has_accepted || is_direct_)) {
    // A new leader is busy with the other clients. The old one may be stuck behind a proxy, so it
    // gets only as long as the other nodes have needed.
    const int64_t busy_ns = is_new ? times_.leader_patience_ns : named_at_ - began_at;
    wait_ns = std::max(kStepMs * kNanosPerMilli + 3 * times_.round_trip_ns,
                       has_accepted ? std::min(busy_ns, times_.leader_patience_ns) : 0);
  }
  return std::max(named_at_ + wait_ns, is_new ? LocalTime() : relay.relay_at);
}

}  // namespace lockd::client
