// SessionTimeouts: how long a session waits for a node, from its configuration alone.
//
// The session is lost one *window* after the last answer: its TTL, or the disconnect grace if that
// is shorter. lockctl stops its command after half of it. By then a dead leader must have been
// noticed, its successor found, and the session attached there:
//
//   last answer    ping    silent: given up   dial, perhaps the dead one again   attached   half
//       ├── 1/10 ────┼────── 1/6 ──────┼──────────────── 1/10 ───────────────────────┼────────┤
//
// In a longer window too, all that waits for the session wants to go on: the first two take half a
// second each at most. By then the others have elected a leader.
//
// A node that was slow and not dead gets more time when it is met again, twice as much after each
// silence: clients that leave an overloaded leader all at once, again and again, would keep it
// overloaded.
//
// These times leave out the network. Link adds the round trips that it has measured.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_
#define LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_

#include <cstdint>

#include "client/session/types.h"

namespace lockd::client {

struct SessionTimeouts {
  explicit SessionTimeouts(const SessionConfig& config);

  // Between keep-alives, which renew the session.
  int64_t keep_alive_ns;
  // Between pings that keep a disconnect grace from running out; 0: there is none.
  int64_t grace_ping_ns;
  // A node that has said nothing for so long is pinged, while there is something to lose.
  int64_t quiet_ping_ns;

  // A node that owes an answer may be silent for so long; doubled up to the maximum.
  int64_t silence_ns;
  int64_t silence_ns_max;
  // It may owe one answer for so long, however much else it says.
  int64_t answer_ns;

  // From dialling a node to being attached there: of a session that is being opened, and of one
  // that is open; doubled up to the maximum.
  int64_t open_ns;
  int64_t connect_ns;
  int64_t connect_ns_max;

  // With standby connections: for one of their nodes to say that it leads, before any is dialled.
  int64_t standby_notice_ns;
  // That node has all clients to serve at once, and leaving it would cost a handshake. It gets so
  // long to attach the session. For as long again it is neither pinged for being quiet nor given
  // up.
  int64_t standby_busy_ns;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_SESSION_TIMEOUTS_H_
