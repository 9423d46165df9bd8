// MemberChanges: what a serving leader does about the members: it carries out what operators ask
// for, registers those that join, and makes voters of learners that have caught up.
//
//   add       ──► learner ──► comes up, is registered ──► has the log ──► voter (by itself)
//   promote   ──► voter at once, if it has come up
//   remove    ──► a learner goes in one step, a voter through a joint configuration
//   update    ──► registered at another address; who votes stays as it is
//
// One change is under way at a time, and each step waits until the one before is committed and
// applied. A change of voters is two steps (thesis 4.3); whoever leads when the first one is
// committed takes the second. So a change that has begun ends as wanted whatever happens to the
// leader that began it, and a request asked again finds it done. A leader that is to be removed
// first hands its leadership over, and the request is asked again of the next one.
//
// A change of voters is refused if the new voters have no majority that responds. The cluster could
// neither complete nor undo it, and would be down until the missing nodes return.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_MEMBER_CHANGES_H_
#define LOCKD_SERVER_NODE_REPLICATION_MEMBER_CHANGES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/raft/configuration.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/hand_over.h"
#include "server/state/types.h"

namespace lockd::node {

class MemberChanges {
 public:
  // A learner becomes a voter when it is no more entries behind than this, and needs no snapshot,
  // so that the cluster does not wait for it (thesis 4.2.1).
  static constexpr uint64_t kCaughtUpEntries = 64;
  // Requests that wait for their turn.
  static constexpr size_t kWaitingMax = 64;

  // All must outlive this.
  MemberChanges(NodeContext& context, const Peers& peers, ClientLinks& connections,
                HandOver& hand_over)
      : context_(context),
        peers_(peers),
        connections_(connections),

        hand_over_(hand_over) {}

  void On(const RequestRef& request, const pb::ChangeMembersRequest& wire);

  // Of a serving leader, in each turn. Answers the requests that are done, or cannot be.
  // What the leader is to propose next: the next step of a change; nothing while one is under way.
  [[nodiscard]] std::optional<raft::ConfigurationChange> NextChange(WallTime now);
  // A member that has come up for the first time, or is at another address than before: an operator
  // says so, or it was found there (peers/address_book.h). OnRegistering says where that stands in
  // the log.
  [[nodiscard]] std::optional<state::RegisterMember> NextRegistration() const;
  void OnRegistering(raft::Index index) { registering_ = index; }

  // This node leads no more.
  void FailAll();

 private:
  struct Waiting {
    RequestRef request;
    pb::ChangeMembersRequest wire;
    bool has_begun = false;                // a step towards it has been proposed
    bool has_handed_over = false;          // tried it, to be removed itself
    std::optional<LocalTime> refuse_at{};  // of a change that waits for silent voters
  };
  struct Change {
    raft::Configuration to;
    std::vector<state::Member> added;
  };
  // What there is to do about a request: say this, or propose that, or wait, or refuse it.
  struct Wait {};
  using Step = std::variant<pb::ChangeMembersResult, Change, Wait, absl::Status>;

  [[nodiscard]] Step StepOf(Waiting& waiting);
  [[nodiscard]] Step StepOfAdd(Waiting& waiting) const;
  [[nodiscard]] Step StepOfRemove(Waiting& waiting);
  [[nodiscard]] Step StepOfPromote(Waiting& waiting) const;
  // Returns the first step of any change of voters. Fails unless a majority of the voters in `to`
  // is connected and has replied recently.
  [[nodiscard]] absl::StatusOr<Change> ChangeVoters(const raft::Configuration& to) const;
  [[nodiscard]] Step WaitOrRefuse(Waiting& waiting, absl::string_view action,
                                  const absl::Status& reason) const;
  // Wait: it is to be registered, or something is being registered.
  [[nodiscard]] Step StepOfUpdate(const Waiting& waiting) const;
  [[nodiscard]] std::optional<Change> Promotion() const;
  [[nodiscard]] std::optional<state::RegisterMember> NextUpdate() const;
  // Where this registered member is, if it has left the address that it is registered with.
  [[nodiscard]] std::optional<state::RegisterMember> MoveOf(const state::Member& member) const;
  [[nodiscard]] const state::Member* MemberOf(NodeId node) const;
  void Answer(const Waiting& waiting, pb::ChangeMembersResult result);

  NodeContext& context_;
  const Peers& peers_;
  ClientLinks& connections_;
  HandOver& hand_over_;
  std::deque<Waiting> waiting_;
  raft::Index registering_;  // the newest registration
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_MEMBER_CHANGES_H_
