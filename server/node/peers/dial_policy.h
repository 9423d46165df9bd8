// DialPolicy: decides when a node dials each of its peers.
//
// A node always wants a link to every peer. If a link breaks after it has worked for a while, the
// node redials immediately, because a refused connection quickly shows that the peer's process is
// gone. If a peer does not respond, or drops each new link, the node backs off. The next dial still
// starts within kRestMsMax of the previous one, or when that one times out, so the node soon
// notices the end of an outage. Any sign of life from a peer cuts the backoff short, and restarts a
// dial that has had no response.
//
// Each peer is in one of three states: dialling, connected, or backing off (kResting). The code
// that performs the dials (server/net, the simulator, tests) does not decide when to dial.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_DIAL_POLICY_H_
#define LOCKD_SERVER_NODE_PEERS_DIAL_POLICY_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "server/node/types.h"
#include "server/state/types.h"

namespace lockd::node {

// The timeouts after which a node considers a connection to a peer dead.
struct LinkTimeouts {
  // The length of one round of a dial. Only one packet is sent in this time, so a peer can remain
  // unreachable for this long after an outage has ended.
  int64_t dial_ms = 0;
  // The timeout for unacknowledged data, unanswered TCP keepalive probes, and a missing hello. TCP
  // backs off exponentially, so after an outage of 30 seconds an old connection could stay silent
  // for another 30 seconds, whereas a new one works immediately.
  int64_t silence_ms = 0;
};
[[nodiscard]] LinkTimeouts LinkTimeoutsFor(int64_t election_ms_max);
// Returns how many rounds a dial needs to outlast the longest supported round trip.
[[nodiscard]] int DialRoundsFor(int64_t dial_ms);

class DialPolicy {
 public:
  // The range of the backoff between the starts of two dials. Jitter shortens it by up to half.
  static constexpr int64_t kRestMsMin = 20;
  static constexpr int64_t kRestMsMax = 300;
  // A dial is restarted if it is still pending this long after OnPeerUpdate().
  static constexpr int64_t kAnswerMs = 300;
  // A node that starts is dialled within this time by the members that can reach it.
  static constexpr int64_t kDialledWithinMs = kRestMsMax + 200;

  explicit DialPolicy(uint64_t seed) : random_(seed) {}

  // Report the events since the last loop iteration in the order in which they occurred.
  void OnConnected(NodeId peer);
  void OnFailed(NodeId peer);  // the dial produced no connection
  // `was_greeted` is true if the expected peer had sent its hello on this link.
  void OnBroken(NodeId peer, bool was_greeted);
  // Call when a link that the peer dialled delivers its first hello, or closes after that hello.
  // Either suggests that the peer has restarted or is reachable again, so the next dial comes
  // sooner.
  void OnPeerUpdate(NodeId peer);

  // Returns the dials to start now, and forgets all nodes that are not in `peers`. Call at the end
  // of a loop iteration.
  [[nodiscard]] std::vector<PeerDial> TakeDue(const std::vector<state::Member>& peers,
                                              LocalTime now);
  // Returns when TakeDue() next has work, or kNeverLocal.
  [[nodiscard]] LocalTime NextWakeup() const;

 private:
  enum class State : uint8_t { kResting, kDialling, kUp };
  enum class Ended : uint8_t { kNot, kOfNoUse, kOfUse };
  struct Target {
    std::string address;
    State state = State::kResting;
    LocalTime due;              // when to dial next; kNeverLocal lets the current dial finish
    LocalTime tried_at{};       // when the last dial started
    int64_t rest_ms = 0;        // the backoff, which doubles with each failure
    bool elsewhere = false;     // the last connection did not reach the expected peer
    bool has_update = false;    // OnPeerUpdate() was called since the last dial
    Ended ended = Ended::kNot;  // how a dial or link ended since the last TakeDue()
  };

  void SetRest(Target& target, LocalTime now);

  Random random_;
  std::map<NodeId, Target> targets_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_DIAL_POLICY_H_
