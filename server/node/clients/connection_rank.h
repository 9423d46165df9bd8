// Ranks the requests that need a connection at a node whose connection limit is reached.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_
#define LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_

#include <cstddef>
#include <string>

#include "protocol/frame.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"

namespace lockd::node {

// Returns true for the requests that a full node serves on a provisional connection: those of
// operators, the reads that they need, and what a holder may send before it shows its nonce. They
// must not earn the connection a place, because the policy has not been checked yet.
[[nodiscard]] constexpr bool NeedsNoRank(Opcode opcode) {
  return opcode == Opcode::kHello || opcode == Opcode::kPing ||
         (opcode >= Opcode::kGetLock && opcode != Opcode::kWatch);
}

// Ranks a request by its nonce. An operator's, such as GetSettings, counts as a holder's, so that it
// gets a relay. A read does not, because the relays of many readers would use up the reserve. A
// follower that lags may rank a request too low, until the client retries.
[[nodiscard]] ConnectionRank RankOfRequest(const FrameView& frame,
                                           const state::LockDatabase& database);

// Returns the reason frame for a connection that gets no place.
[[nodiscard]] std::string FullNodeReason(size_t connections_max);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_
