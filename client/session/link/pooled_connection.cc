#include "client/session/link/pooled_connection.h"

#include <algorithm>
#include <utility>

namespace lockd::client {

// A short dial has less time to connect. It costs no handshake until then, and a new one notices the
// end of a silence sooner than TCP's retransmission.
void PooledConnection::OnDial(LocalTime now, int64_t limit, const PoolTimes& times) {
  state = State::kDialling;
  since = now;
  limit_ms = limit;
  const int64_t limit_ns = limit * kNanosPerMilli;
  due =
      now + (is_short ? std::max({kStepMs * kNanosPerMilli, limit_ns / 2, 2 * times.round_trip_ns})
                      : limit_ns + 3 * times.round_trip_ns);
}

void PooledConnection::OnConnected(LocalTime now, const PoolTimes& times) {
  state = State::kConnected;
  connected_at = now;
  // A new client has measured no round trip yet, so the connect serves as one.
  const int64_t round_trip_ns =
      std::max(std::min(now - since, kRoundTripNsMax), times.round_trip_ns);
  due = AddMs(since, is_awaited ? times.connect_timeout_ms : limit_ms) + 3 * round_trip_ns;
}

void PooledConnection::OnHello(LocalTime now, NodeHello said) {
  if (said.leader != hello.leader) relay_at = LocalTime();
  hello = std::move(said);
  hello.is_repeated = has_answered();
  if (!hello.is_repeated) {
    handshake_ns = now - since;
    hello_ns = now - connected_at;
  }
  state = State::kIdle;
  overdue_at = kNeverLocal;
  is_short = is_unheard = false;
}

// A spare may be dead without a sign, so its first poll in a search gets less time.
void PooledConnection::OnPoll(LocalTime now, const PoolTimes& times) {
  state = State::kPolled;
  since = now;
  due = AddMs(now, kPollTimeoutMs) + times.round_trip_ns;
  overdue_at = now + times.round_trip_ns +
               (is_unheard ? times.spare_patience_ns : kOverdueMs * kNanosPerMilli);
}

}  // namespace lockd::client
