// DialPolicy: when a node dials which of the others.
//
// A link to each of them is wanted at all times. One that breaks is dialled again at once: a
// refusal then tells in time that the process at the other end is gone. Whoever does not answer, or
// drops links as soon as they are there, is dialled less and less often, but at least three times a
// second, so that the end of an outage is noticed soon. News of a node ends its rest, and a dial
// that it has not answered.
//
// For each node one dial is under way, or one link up, or it rests. Whoever carries the dials out
// (server/net, the simulator, the tests) decides nothing.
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

// How long a node waits for another one before it takes the connection for dead.
struct LinkTimeouts {
  // For an address to answer. One packet is sent in this time: it is what a node may go on being
  // missed for when an outage is over.
  int64_t dial_ms = 0;
  // While nothing that was sent is acknowledged, no probe of the kernel is answered, or no hello.
  // TCP doubles its pauses while nobody answers: after an outage of half a minute an old connection
  // would stay silent for as long again, and a new one works at once.
  int64_t silence_ms = 0;
};
[[nodiscard]] LinkTimeouts LinkTimeoutsFor(int64_t election_ms_max);

class DialPolicy {
 public:
  // Between the beginnings of two dials, less up to half of it by chance.
  static constexpr int64_t kRestMsMin = 20;
  static constexpr int64_t kRestMsMax = 300;
  // A dial that was not answered by then may be begun again.
  static constexpr int64_t kAnswerMs = 100;

  explicit DialPolicy(uint64_t seed) : random_(seed) {}

  // What happened since the last turn, in its order.
  void OnConnected(NodeId peer);
  void OnFailed(NodeId peer);  // no connection came of the dial
  // `was_greeted`: it was this node that had answered.
  void OnBroken(NodeId peer, bool was_greeted);
  // Its process lives, or it dropped the link that it had dialled.
  void OnPeerUpdate(NodeId peer);

  // Last in each turn: which of `peers` are to be dialled now. All others are forgotten.
  [[nodiscard]] std::vector<PeerDial> TakeDue(const std::vector<state::Member>& peers,
                                              LocalTime now);
  // When TakeDue has something to do; kNeverLocal: nothing.
  [[nodiscard]] LocalTime NextDue() const;

 private:
  enum class State : uint8_t { kResting, kDialling, kUp };
  enum class Ended : uint8_t { kNot, kOfNoUse, kOfUse };
  struct Target {
    std::string address;
    State state = State::kResting;
    LocalTime due;              // while not up; kNeverLocal: the dial goes on until it ends
    LocalTime tried_at{};       // the last dial began
    int64_t rest_ms = 0;        // grows from dial to dial
    bool elsewhere = false;     // the last connection was to something else than this node
    bool has_update = false;    // since the last dial
    Ended ended = Ended::kNot;  // since the last turn
  };

  void SetRest(Target& target, LocalTime now);

  Random random_;
  std::map<NodeId, Target> targets_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_DIAL_POLICY_H_
