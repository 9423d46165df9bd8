#include "client/session/link/connection_choice.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "client/session/link/timers.h"

namespace lockd::client {

void ConnectionChoice::OnHello(LocalTime now, const NodeHello& hello) {
  has_dialled_ |= !hello.is_repeated;
  if (!hello.leader.is_zero() && std::exchange(named_leader_, hello.leader) != hello.leader)
    named_at_ = now;
}

LocalTime ConnectionChoice::RelayAt(const PooledConnection& relay) const {
  const NodeHello& hello = relay.hello;
  const auto reaches_leader = [&](const PooledConnection& each) {
    const bool is_its_address =
        each.address == hello.leader_address && each.address != relay.address;
    return each.state >= PooledConnection::State::kConnected &&
           !(has_dialled_ && each.is_unheard) &&
           (each.hello.node == hello.leader || is_its_address);
  };
  const bool is_in_reach = (hello.leader == silent_leader_ && !has_dialled_) ||
                           std::ranges::any_of(connections_, reaches_leader);
  const int64_t patience_ns = std::min(times_.spare_patience_ns, kRelayWaitMsMax * kNanosPerMilli);
  const int64_t wait_ns = is_in_reach ? patience_ns + 3 * times_.round_trip_ns : 0;
  return std::max(named_at_ + wait_ns, relay.relay_at);
}

}  // namespace lockd::client
