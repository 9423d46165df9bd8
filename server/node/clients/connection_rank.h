// Ranks the requests that need a connection at a node whose connection limit is reached.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_
#define LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_

#include "protocol/frame.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"

namespace lockd::node {

// Returns true if a holder may send this before it shows its nonce. `lockctl renew` identifies the
// cluster with GetSettings, and pings if that is slow.
[[nodiscard]] constexpr bool MayPrecedeNonce(Opcode opcode) {
  return opcode == Opcode::kHello || opcode == Opcode::kGetSettings || opcode == Opcode::kPing;
}

// Ranks a request by its nonce, and GetSettings as a holder's, so that it gets a relay. A follower
// that lags may rank a request too low, until the client retries.
[[nodiscard]] ConnectionRank RankOfRequest(const FrameView& frame,
                                           const state::LockDatabase& database);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_CONNECTION_RANK_H_
