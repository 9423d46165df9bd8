// SessionTimeouts derives from a session's configuration how long it waits for a node.
//
// If the cluster stops replying, the session is lost at most one *window* after the last reply. The
// window is the TTL, or the disconnect grace if that is shorter. lockctl stops its command after
// half of the window, so by then the client must have detected a dead leader, found its successor,
// and attached the session there:
//
//   last reply    ping            silence     search (connection_pool.h) attached   half
//       ├── 1/10 ────┼────── 1/6 ──────┼─────────────────────────────────────┼────────┤
//
// The first two steps take at most 500 ms each, even in a long window, because the session's
// requests are stalled meanwhile. The two steps together leave the other nodes enough time to elect
// a leader. A session that relies on standbys has no requests, and takes longer for both.
//
// The silence timeout doubles each time that it expires, because the node may only be slow. Clients
// that repeatedly reconnect to an overloaded leader, all at once, would keep it overloaded.
//
// These times exclude the network. Link adds the round trips that it has measured.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_
#define LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_

#include <cstdint>

#include "client/session/types.h"

namespace lockd::client {

struct SessionTimeouts {
  explicit SessionTimeouts(const SessionConfig& config);

  // The interval of keep-alives, which renew the session.
  int64_t keep_alive_ns;
  // The interval of the pings that keep the disconnect grace from running out. 0 without a grace.
  int64_t grace_ping_ns;
  // While the session holds or waits for a lock, a node that has been idle this long is pinged.
  int64_t quiet_ping_ns;

  // How long a node may send nothing while a reply is outstanding. Doubles up to the maximum.
  int64_t silence_ns;
  int64_t silence_ns_max;
  // How long a single reply may take, even if other frames arrive.
  int64_t answer_ns;

  // How long a search waits for a member that has accepted a connection, before it dials it again.
  int64_t member_patience_ns;
  // How long a search waits for a spare's first reply before it dials.
  int64_t spare_patience_ns;
  // The minimum time that the node of a taken standby gets to attach the session. That node serves
  // all reconnecting clients at once, and leaving it would cost a new handshake. For the same time
  // after the attach, the link neither pings the node for being idle nor leaves it for being
  // silent.
  int64_t standby_busy_ns;
  // The ping interval and the least silence timeout while a standby would announce a new leader.
  // They need only detect a broken connection before jeopardy. With the usual values, thousands of
  // sessions overload the leader with pings, then all leave it and need new handshakes.
  int64_t standby_ping_ns;
  int64_t standby_silence_ns;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_
