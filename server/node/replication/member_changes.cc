#include "server/node/replication/member_changes.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "server/node/peers/configurations.h"
#include "server/state/command.h"

namespace lockd::node {
namespace {

using Ids = std::vector<NodeId>;

Ids With(Ids ids, NodeId id) {
  ids.insert(std::upper_bound(ids.begin(), ids.end(), id), id);
  return ids;
}

Ids Without(Ids ids, NodeId id) {
  ids.erase(std::remove(ids.begin(), ids.end(), id), ids.end());
  return ids;
}

std::string FlawOfAddress(const std::string& text) {
  const absl::StatusOr<HostPort> address = ParseHostPort(text);
  if (!address.ok()) return absl::StrCat("peer_address: ", address.status().message());
  if (!address->is_dialable()) {
    return absl::StrCat("peer_address: other nodes cannot dial ", address->ToString());
  }
  if (text.size() > kAddressBytesMax) {
    return absl::StrCat("peer_address has ", text.size(), " bytes, must be in 1..",
                        kAddressBytesMax);
  }
  return "";
}

// What is wrong with the request whatever the members are; empty: nothing.
std::string Flaw(const pb::ChangeMembersRequest& wire) {
  constexpr char kNoMember[] = "node_id is 0; specify the id of a member";
  switch (wire.action()) {
    case pb::MEMBER_ACTION_ADD:
      return FlawOfAddress(wire.peer_address());
    case pb::MEMBER_ACTION_UPDATE:
      return wire.node_id() == 0 ? kNoMember : FlawOfAddress(wire.peer_address());
    case pb::MEMBER_ACTION_REMOVE:
    case pb::MEMBER_ACTION_PROMOTE:
      if (wire.node_id() == 0) return kNoMember;
      if (!wire.peer_address().empty())
        return "peer_address is only valid with the actions add and update";
      return "";
    default:
      return "action must be add, remove, promote or update";
  }
}

}  // namespace

// ---- Requests

void MemberChanges::On(const RequestRef& request, const pb::ChangeMembersRequest& wire) {
  if (!context_.is_serving) {
    connections_.ReplyNotServing(request);
  } else if (const std::string flaw = Flaw(wire); !flaw.empty()) {
    connections_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, flaw);
  } else if (waiting_.size() >= kWaitingMax) {
    connections_.ReplyError(
        request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
        absl::StrCat(kWaitingMax, " membership changes are already waiting; retry later"),
        context_.options.retry_after_ms);
  } else {
    waiting_.push_back({.request = request, .wire = wire});
  }
}

void MemberChanges::FailAll() {
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    connections_.ReplyOutcomeUnknown(waiting.request);
  }
  registering_ = {};  // it may be lost, and the log after it shorter
}

void MemberChanges::Answer(const Waiting& waiting, pb::ChangeMembersResult result) {
  pb::ChangeMembersReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_result(result);
  reply.set_node_id(waiting.wire.node_id());
  reply.set_cluster_name(context_.options.cluster_name);
  peers_.FillMembers(reply.mutable_members());
  connections_.Reply(waiting.request, reply);
}

// ---- Steps

std::optional<raft::ConfigurationChange> MemberChanges::NextChange(WallTime now) {
  const raft::Raft& raft = *context_.raft;
  if (raft.applied_index() < raft.configuration_index()) return std::nullopt;
  if (raft::IsJoint(raft.configuration())) {
    return ChangeFor(raft::LeaveJoint(raft.configuration()), {}, now);
  }
  while (!waiting_.empty()) {
    Waiting& front = waiting_.front();
    Step step = StepOf(front);
    if (std::holds_alternative<Wait>(step)) return std::nullopt;
    if (Change* change = std::get_if<Change>(&step)) {
      const absl::Status status =
          context_.database->CheckChange(CommandFor(change->to, change->added));
      if (status.ok()) {
        front.has_begun = true;
        return ChangeFor(change->to, std::move(change->added), now);
      }
      connections_.ReplyError(front.request, pb::ERROR_CODE_INVALID_ARGUMENT, status.message());
    } else if (const auto* refusal = std::get_if<absl::Status>(&step)) {
      // The reply has no result for this, and every client shows the message of an error.
      connections_.ReplyError(front.request, pb::ERROR_CODE_INVALID_ARGUMENT, refusal->message());
    } else {
      Answer(front, std::get<pb::ChangeMembersResult>(step));
    }
    waiting_.pop_front();
  }
  if (std::optional<Change> change = Promotion()) return ChangeFor(change->to, {}, now);
  return std::nullopt;
}

MemberChanges::Step MemberChanges::StepOf(Waiting& waiting) {
  switch (waiting.wire.action()) {
    case pb::MEMBER_ACTION_ADD:
      return StepOfAdd(waiting);
    case pb::MEMBER_ACTION_REMOVE:
      return StepOfRemove(waiting);
    case pb::MEMBER_ACTION_UPDATE:
      return StepOfUpdate(waiting);
    default:
      return StepOfPromote(waiting);
  }
}

// The id of a member that has been chosen, or was there, stands in the request from then on.
MemberChanges::Step MemberChanges::StepOfAdd(Waiting& waiting) const {
  const std::vector<state::Member>& members = context_.database->members();
  const NodeId last = context_.database->last_node_id();
  const NodeId wanted{waiting.wire.node_id()};
  const auto there = std::find_if(members.begin(), members.end(), [&](const auto& member) {
    return member.peer_address == waiting.wire.peer_address();
  });
  if (there != members.end()) {
    if (!wanted.is_zero() && wanted != there->node_id) {
      waiting.wire.set_node_id(there->node_id.value());
      return pb::CHANGE_MEMBERS_RESULT_ADDRESS_USED;
    }
    waiting.wire.set_node_id(there->node_id.value());
    return pb::CHANGE_MEMBERS_RESULT_DONE;
  }
  if (!wanted.is_zero() && wanted <= last) return pb::CHANGE_MEMBERS_RESULT_ID_USED;
  if (members.size() >= kMembersMax) return pb::CHANGE_MEMBERS_RESULT_TOO_MANY;
  const NodeId id = wanted.is_zero() ? last + 1 : wanted;
  // No node could start with such an id, and lockctl could not remove it.
  if (id.value() > kNodeIdMax) {
    return absl::FailedPreconditionError(
        absl::StrCat("node id ", id, " is above the limit of ", kNodeIdMax,
                     "; ids only increase, and only a restore from a backup starts them again"));
  }
  raft::Configuration to = context_.raft->configuration();
  // The advice is neither --join nor more --peers, because both stop a node that is still alone.
  const NodeOptions& own = context_.options;
  if (own.is_on_network && own.would_found_alone && to.voters.size() == 1) {
    return absl::FailedPreconditionError(absl::StrCat(
        "node ", own.node_id,
        " lists only itself in --peers, so it would form a second cluster if it lost its disk. "
        "Remove that setting, restart the node, and repeat this command"));
  }
  to.learners = With(std::move(to.learners), id);
  return Change{std::move(to),
                {state::Member{.node_id = id, .peer_address = waiting.wire.peer_address()}}};
}

MemberChanges::Step MemberChanges::StepOfRemove(Waiting& waiting) {
  const NodeId id{waiting.wire.node_id()};
  const state::Member* const member = MemberOf(id);
  if (member == nullptr) {
    return waiting.has_begun ? pb::CHANGE_MEMBERS_RESULT_DONE
                             : pb::CHANGE_MEMBERS_RESULT_NO_SUCH_MEMBER;
  }
  raft::Configuration to = context_.raft->configuration();
  if (member->role == state::MemberRole::kLearner) {
    to.learners = Without(std::move(to.learners), id);
    return Change{std::move(to), {}};
  }
  if (to.voters.size() == 1) return pb::CHANGE_MEMBERS_RESULT_LAST_VOTER;
  to.voters = Without(std::move(to.voters), id);
  absl::StatusOr<Change> change = ChangeVoters(to);
  if (!change.ok()) return WaitOrRefuse(waiting, "removing", change.status());
  // Once: if nobody takes over, the core hands it over when the change is committed.
  if (id == context_.options.node_id && !std::exchange(waiting.has_handed_over, true) &&
      hand_over_.Begin()) {
    return Wait{};
  }
  return *std::move(change);
}

absl::StatusOr<MemberChanges::Change> MemberChanges::ChangeVoters(
    const raft::Configuration& to) const {
  std::vector<std::string> down;
  for (const NodeId voter : to.voters) {
    const bool is_up = voter == context_.options.node_id ||
                       (peers_.links().HasAnyLink(voter) && context_.raft->HasHeardOf(voter));
    if (!is_up) down.push_back(absl::StrCat("node ", voter));
  }
  if (2 * down.size() < to.voters.size()) {
    return Change{raft::EnterJoint(context_.raft->configuration(), to), {}};
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "would leave the cluster without a majority; first start or remove the members that are "
      "down: ",
      absl::StrJoin(down, ", ")));
}

MemberChanges::Step MemberChanges::WaitOrRefuse(Waiting& waiting, absl::string_view action,
                                                const absl::Status& reason) const {
  // A new leader may not have heard from a healthy follower yet.
  if (!waiting.refuse_at)
    waiting.refuse_at = AddMs(context_.now, peers_.links().delays().election_ms_max());
  if (context_.now < *waiting.refuse_at) return Wait{};
  return absl::FailedPreconditionError(
      absl::StrCat(action, " node ", waiting.wire.node_id(), " ", reason.message()));
}

MemberChanges::Step MemberChanges::StepOfPromote(Waiting& waiting) const {
  const NodeId id{waiting.wire.node_id()};
  const state::Member* const member = MemberOf(id);
  if (member == nullptr) return pb::CHANGE_MEMBERS_RESULT_NO_SUCH_MEMBER;
  if (member->role != state::MemberRole::kLearner) return pb::CHANGE_MEMBERS_RESULT_DONE;
  if (member->incarnation.is_zero()) return pb::CHANGE_MEMBERS_RESULT_NOT_JOINED;
  raft::Configuration to = context_.raft->configuration();
  to.learners = Without(std::move(to.learners), id);
  to.voters = With(std::move(to.voters), id);
  absl::StatusOr<Change> change = ChangeVoters(to);
  if (!change.ok()) return WaitOrRefuse(waiting, "promoting", change.status());
  return *std::move(change);
}

// This is no change of the configuration: NextRegistration has the command for it.
MemberChanges::Step MemberChanges::StepOfUpdate(const Waiting& waiting) const {
  if (context_.raft->applied_index() < registering_) return Wait{};
  const state::Member* const member = MemberOf(NodeId{waiting.wire.node_id()});
  if (member == nullptr) return pb::CHANGE_MEMBERS_RESULT_NO_SUCH_MEMBER;
  const std::string& address = waiting.wire.peer_address();
  if (member->peer_address == address) return pb::CHANGE_MEMBERS_RESULT_DONE;
  for (const state::Member& other : context_.database->members()) {
    if (other.peer_address == address) return pb::CHANGE_MEMBERS_RESULT_ADDRESS_USED;
  }
  return Wait{};
}

// All that are ready at once: that is one change instead of several.
std::optional<MemberChanges::Change> MemberChanges::Promotion() const {
  const raft::Raft& raft = *context_.raft;
  raft::Configuration to = raft.configuration();
  for (const NodeId id : raft.configuration().learners) {
    const state::Member* const member = MemberOf(id);
    const raft::Index match = raft.MatchIndexOf(id);
    // One that waits for a snapshot is behind by all of the state, however few entries that is.
    // One that lacks the configuration may yet find that its flags do not fit, and exit.
    const bool has_state = match + 1 >= raft.first_index() && match >= raft.configuration_index();
    const bool is_ready = member != nullptr && !member->incarnation.is_zero() &&
                          raft.HasHeardOf(id) && has_state &&
                          match + kCaughtUpEntries >= raft.last_index();
    if (!is_ready) continue;
    to.learners = Without(std::move(to.learners), id);
    to.voters = With(std::move(to.voters), id);
  }
  if (to == raft.configuration()) return std::nullopt;
  absl::StatusOr<Change> change = ChangeVoters(to);
  if (!change.ok()) return std::nullopt;
  return *std::move(change);
}

// ---- Joining

std::optional<state::RegisterMember> MemberChanges::NextRegistration() const {
  if (context_.raft->applied_index() < registering_) return std::nullopt;
  if (std::optional<state::RegisterMember> update = NextUpdate()) return update;
  for (const state::Member& member : context_.database->members()) {
    if (!member.incarnation.is_zero()) {
      if (std::optional<state::RegisterMember> move = MoveOf(member)) return move;
      continue;
    }
    const PeerClaim* const claim = peers_.formation().ClaimOf(member.node_id);
    // One that does not understand what the log may hold is left outside.
    if (claim == nullptr || claim->feature_level_max < context_.database->feature_level()) continue;
    // The peer address stays the one that it was added with: an add asked again finds it by that.
    state::RegisterMember news{{.node_id = member.node_id,
                                .client_address = claim->client_address,
                                .incarnation = claim->incarnation}};
    // What apply would refuse would be proposed for ever.
    if (state::ValidateCommand(news, context_.database->settings(),
                               context_.database->feature_level())
            .ok())
      return news;
  }
  return std::nullopt;
}

// Of the request whose turn it is. The member stays who it is: apply refuses another incarnation.
std::optional<state::RegisterMember> MemberChanges::NextUpdate() const {
  if (waiting_.empty() || waiting_.front().wire.action() != pb::MEMBER_ACTION_UPDATE ||
      !std::holds_alternative<Wait>(StepOfUpdate(waiting_.front()))) {
    return std::nullopt;
  }
  const pb::ChangeMembersRequest& wire = waiting_.front().wire;
  const state::Member& member = *MemberOf(NodeId{wire.node_id()});
  context_.outbox.Note(absl::StrCat("an operator reports that node ", member.node_id,
                                    " has moved from ", member.peer_address, " to ",
                                    wire.peer_address()));
  return state::RegisterMember{{.node_id = member.node_id,
                                .peer_address = wire.peer_address(),
                                .incarnation = member.incarnation}};
}

// Who still says that it is where it is registered has not moved, though this node cannot reach it
// there.
std::optional<state::RegisterMember> MemberChanges::MoveOf(const state::Member& member) const {
  const NodeOptions& own = context_.options;
  const Formation& formation = peers_.formation();
  state::RegisterMember move{{.node_id = member.node_id, .incarnation = member.incarnation}};
  if (member.node_id == own.node_id) {
    if (own.peer_address == member.peer_address || !formation.HasMoved()) return std::nullopt;
    move.member.peer_address = own.peer_address;
    move.member.client_address = own.client_address;
  } else {
    if (!formation.addresses().HasLeft(member)) return std::nullopt;
    const PeerClaim* const claim = formation.ClaimOf(member.node_id);
    if (claim == nullptr || claim->peer_address == member.peer_address) return std::nullopt;
    move.member.peer_address = formation.addresses().ReachedAt(member.node_id);
    move.member.client_address = claim->client_address;
  }
  const bool is_valid = state::ValidateCommand(move, context_.database->settings(),
                                               context_.database->feature_level())
                            .ok();
  if (!is_valid) return std::nullopt;
  context_.outbox.Note(absl::StrCat("node ", member.node_id, " has moved from ",
                                    member.peer_address, " to ", move.member.peer_address));
  return move;
}

const state::Member* MemberChanges::MemberOf(NodeId node) const {
  for (const state::Member& member : context_.database->members()) {
    if (member.node_id == node) return &member;
  }
  return nullptr;
}

}  // namespace lockd::node
