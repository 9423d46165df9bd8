// PooledConnection is the state and the timers of one connection in a ConnectionPool:
//
//            turn             connect              hello          usable
//   queued ────────► dialling ───────► connected ────────► idle ──────────► in use, by the caller
//                                                         │  ▲ ▲                    │
//                                                    poll ▼  │ └────────────────────┘
//                                                        polled        TakeBack
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_POOLED_CONNECTION_H_
#define LOCKD_CLIENT_SESSION_LINK_POOLED_CONNECTION_H_

#include <cstdint>
#include <list>
#include <string>

#include "absl/strings/string_view.h"
#include "client/session/link/node_hello.h"
#include "client/session/link/timers.h"
#include "client/session/types.h"
#include "protocol/base/time.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

// A longer time comes from a slow node or a paused process, and not from the network.
inline constexpr int64_t kRoundTripNsMax = kRoundTripMsMax * kNanosPerMilli;

// The times that the owner of a pool has measured or chosen.
struct PoolTimes {
  int64_t connect_timeout_ms = 0;
  int64_t round_trip_ns = 0;
  int64_t spare_patience_ns = 0;   // for a spare's first reply, before a search dials
  int64_t member_patience_ns = 0;  // for a member that has accepted a connection
};

// What the caller gets when it takes a connection.
struct FoundConnection {
  LinkId link;
  std::string address;
  NodeHello hello{};  // the last one; before the first, `node` is the expected node, or zero
  FrameDecoder decoder{kHelloFrameBytesMax};  // has the bytes that followed the hello
  int64_t handshake_ns = 0;                   // from the dial to the first hello
  int64_t hello_ns = 0;                       // from the connect to the first hello
  LinkIdentity identity{};
};

struct PooledConnection : FoundConnection {
  enum class State : uint8_t { kQueued, kDialling, kConnected, kIdle, kPolled };

  [[nodiscard]] bool has_answered() const { return state >= State::kIdle; }
  [[nodiscard]] bool IsDialTo(absl::string_view name) const {
    return !has_answered() && address == name;
  }

  // `limit` is the time from the dial to the hello, without the round trips.
  void OnDial(LocalTime now, int64_t limit, const PoolTimes& times);
  void OnConnected(LocalTime now, const PoolTimes& times);
  void OnHello(LocalTime now, NodeHello said);
  void OnPoll(LocalTime now, const PoolTimes& times);

  State state = State::kDialling;
  int64_t limit_ms = 0;
  LocalTime since{};  // when it was dialled or polled
  LocalTime due{};    // when to poll it if it is idle, and otherwise when to close it
  LocalTime connected_at{};
  LocalTime overdue_at = kNeverLocal;  // From then on, it counts as absent.
  LocalTime relay_at{};   // until when it must not relay to the leader that it has failed to reach
  bool is_short = false;  // the last dial that its address may have
  bool is_awaited = false;    // The node has begun to answer, so a second dial would not help.
  bool is_unheard = false;    // It is a spare, and has not answered in this search.
  bool is_outdated = false;   // A connection with newer credentials should replace it.
  bool is_successor = false;  // It should replace the connection in use.
};

using PooledConnections = std::list<PooledConnection>;

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_POOLED_CONNECTION_H_
