// HandOver: this node's leadership goes to another node, because an operator asks for it, because
// this node is about to stop or to be removed, or because another node would serve clearly better
// (leader_choice.h).
//
//   begun ──► the core hands over ──► another leader is known     done: clients are sent there
//                    │
//                    ├──► the core gives up                       aborted: this node leads on
//                    └──► no leader for an election timeout       unknown
//
// While one is under way requests of clients wait: the core takes no proposals, and once this node
// has stepped down, those that wait are answered only when they can be told where to go. They lose
// a few milliseconds, not a round of looking for the leader.
//
// A target that was only slow can still win after the core has given up. Requests continue then,
// but the operator's answer waits for up to kLateWinMs.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_HAND_OVER_H_
#define LOCKD_SERVER_NODE_REPLICATION_HAND_OVER_H_

#include <optional>
#include <string>
#include <vector>

#include "consensus/raft/transfer.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/peer_delays.h"
#include "server/node/replication/leader_choice.h"
#include "server/node/replication/timing.h"

namespace lockd::node {

class HandOver {
 public:
  // All must outlive this.
  HandOver(NodeContext& context, ClientLinks& connections, const PeerDelays& delays,
           const Timing& timing, LeaderChoice& choice)
      : context_(context),
        connections_(connections),
        delays_(delays),
        timing_(timing),
        choice_(choice) {}

  // An operator asks; answered now, or when it is decided.
  void On(const RequestRef& request, const pb::TransferLeadershipRequest& wire);
  // To whom it suits best. False: this node does not lead, or knows nobody that could.
  [[nodiscard]] bool Begin();
  // Call regularly. Carries out what LeaderChoice decides.
  void FollowChoice(LocalTime now);

  [[nodiscard]] bool is_under_way() const { return context_.is_handing_over; }
  // At the end of a turn: decides whether it is over, and answers who waits.
  void OnTime(LocalTime now);
  // When it is over at the latest.
  [[nodiscard]] LocalTime NextWakeup() const { return deadline_.value_or(answer_at_); }

 private:
  // After a hand-over that was given up: each attempt holds up requests.
  static constexpr int64_t kRetryPauseMs = 10'000;
  // Until their reports have arrived, two nodes can each take the other for the better one.
  static constexpr int64_t kReportsSettleMs = 2'000;
  static constexpr int64_t kLateWinMs = 2'000;

  struct Waiting {
    RequestRef request;
    NodeId to;  // zero: anybody
  };

  // Asks the core for a transfer to `to`, or to the best successor if `to` is zero.
  [[nodiscard]] raft::TransferOutcome Transfer(NodeId to);
  void Started();
  // Returns the extra time that `to_` needs to catch up and to ask for votes.
  [[nodiscard]] int64_t TargetDelayMs() const;
  void EndIfDecided(LocalTime now);
  // Why to_ has not taken over.
  [[nodiscard]] std::string WhyGivenUp() const;
  void AnswerAll(NodeId leader);
  void Answer(const RequestRef& request, pb::TransferResult result);

  NodeContext& context_;
  ClientLinks& connections_;
  const PeerDelays& delays_;
  const Timing& timing_;
  LeaderChoice& choice_;
  std::vector<Waiting> waiting_;
  NodeId to_;                          // of the newest one
  std::optional<LocalTime> deadline_;  // from the turn on in which it began
  LocalTime answer_at_ = kNeverLocal;  // for `waiting_`, after the end of a hand-over
  LocalTime retry_at_;                 // FollowChoice() starts no transfer before this
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_HAND_OVER_H_
