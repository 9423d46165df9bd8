#include "server/node/peers/peers.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "server/node/peers/configurations.h"
#include "server/node/peers/unknown_peers.h"
#include "server/state/members.h"

namespace lockd::node {
namespace {

const state::Member* MemberWithId(const std::vector<state::Member>& members, NodeId id) {
  const auto found = std::find_if(members.begin(), members.end(),
                                  [id](const auto& member) { return member.node_id == id; });
  return found == members.end() ? nullptr : &*found;
}

pb::MemberRole WireOf(state::MemberRole role) {
  switch (role) {
    case state::MemberRole::kVoter:
      return pb::MEMBER_ROLE_VOTER;
    case state::MemberRole::kLearner:
      return pb::MEMBER_ROLE_LEARNER;
    case state::MemberRole::kIncoming:
      return pb::MEMBER_ROLE_INCOMING;
    case state::MemberRole::kOutgoing:
      return pb::MEMBER_ROLE_OUTGOING;
  }
  return pb::MEMBER_ROLE_UNSPECIFIED;
}

}  // namespace

Peers::Peers(NodeContext& context, const raft::RecoveredLog& recovered)
    : context_(context), formation_(context.options, recovered) {
  links_.SetAcknowledged([this](NodeId node) { return context_.raft->MatchIndexOf(node); });
}

void Peers::FillMembers(google::protobuf::RepeatedPtrField<pb::MemberRecord>* members) const {
  for (const state::Member& member : formation_.members()) {
    pb::MemberRecord* record = members->Add();
    record->set_node_id(member.node_id.value());
    record->set_peer_address(member.peer_address);
    record->set_client_address(formation_.ClientAddressOf(member.node_id));
    // Only whether it was seen: who knows an incarnation can pass for that node.
    record->set_incarnation(member.incarnation.is_zero() ? 0 : 1);
    record->set_role(WireOf(member.role));
  }
}

bool Peers::AdoptFromState() {
  adopted_ = context_.database->members();
  adopted_last_id_ = context_.database->last_node_id();
  LogChanges();
  const MemberHistory history{.initial = context_.options.bootstrap_members,
                              .current = ConfigurationOf(adopted_),
                              .last_id = adopted_last_id_};
  sole_voter_refusal_ =
      SoleVoterRefusal(context_.options.node_id, history, context_.options.address_hints);
  const Verdict verdict = formation_.SetApplied(context_.database->cluster_id(), adopted_,
                                                context_.database->last_node_id());
  switch (verdict.kind) {
    case Verdict::Kind::kRemoved:
      removal_message_ = verdict.message;
      return false;
    case Verdict::Kind::kFatal:
      context_.outbox.Die(kExitRemoved, verdict.message);
      return false;
    default:
      return true;
  }
}

void Peers::OnStateChanged() {
  const ClusterId cluster_id = context_.database->cluster_id();
  if (cluster_id.is_zero()) return;
  if (cluster_id == formation_.cluster_id() && context_.database->members() == adopted_ &&
      context_.database->last_node_id() == adopted_last_id_) {
    return;
  }
  if (!AdoptFromState()) return;
  const raft::Raft& raft = *context_.raft;
  // While a change is in progress, the log is ahead of the state.
  if (raft.configuration_index() > context_.applied.index) return;
  if (ConfigurationOf(adopted_) == raft.configuration()) return;
  LOCKD_CHECK(raft.configuration_index().is_zero(), "after entry ", context_.applied.index,
              " the state has other members than the configuration of entry ",
              raft.configuration_index());
  // A joining node has no configuration until its log reaches the entry that added it.
  if (formation_.joins()) return;
  if (MemberWithId(adopted_, context_.options.node_id) != nullptr) return ExitForWrongPeers();
  has_peers_instead_of_join_ = true;
}

void Peers::ExitForWrongPeers() {
  context_.outbox.Die(
      kExitWrongDirectory,
      absl::StrCat("this node was started with different members than cluster ",
                   formation_.cluster_id(),
                   " was formed with; restart it, and it will use the cluster's members"));
}

void Peers::FollowLog() {
  const bool has_change = context_.raft->configuration_index() > context_.applied.index;
  if (!std::exchange(has_unapplied_change_, has_change) && !has_change) return;
  std::vector<state::Member> added;
  for (const raft::ConfigurationLog::Placed& placed : context_.raft->configurations().all()) {
    if (placed.index <= context_.applied.index) continue;
    for (state::Member& member : AddedBy(placed.change)) added.push_back(std::move(member));
  }
  formation_.SetAddedInLog(std::move(added));
}

void Peers::LogChanges() {
  const std::vector<state::Member> before = std::exchange(logged_, context_.database->members());
  if (before.empty() || context_.applied.index <= replayed_through_) return;
  const auto note = [this](const state::Member& member, absl::string_view change) {
    context_.outbox.Note(absl::StrCat("membership change: node ", member.node_id, " at ",
                                      member.peer_address, " ", change));
  };
  for (const state::Member& member : logged_) {
    const state::Member* const old = MemberWithId(before, member.node_id);
    const char* const role = state::RoleName(member.role);
    if (old == nullptr) {
      note(member, absl::StrCat("was added with the role ", role));
      continue;
    }
    if (old->role != member.role) note(member, absl::StrCat("now has the role ", role));
    if (old->peer_address != member.peer_address) note(*old, "is now at " + member.peer_address);
  }
  for (const state::Member& member : before) {
    if (MemberWithId(logged_, member.node_id) == nullptr) note(member, "was removed");
  }
}

void Peers::ExitIfExcluded() {
  if (removal_message_) context_.outbox.Die(kExitRemoved, *removal_message_);
  // Until its log has a configuration, such a node takes its --peers for the voters. It may follow
  // a leader, but it must not campaign.
  if (has_peers_instead_of_join_ && context_.raft->configuration_index().is_zero() &&
      context_.raft->leader_id().is_zero()) {
    return ExitForWrongPeers();
  }
  // With --feature-level-max, a node behaves like an older version of lockd. Such a version exits
  // when the cluster's level is too high for it, because it might not understand later entries.
  const uint32_t level = context_.database->feature_level();
  if (level <= context_.options.feature_level_max) return;
  context_.outbox.Die(
      kExitUsage,
      absl::StrCat("the cluster is at feature level ", level,
                   ", which cannot be lowered, but this node was started with --feature-level-max ",
                   context_.options.feature_level_max, ": start it without that flag"));
}

// The entries of a restored backup do not count as progress, because this node has never
// acknowledged them.
void Peers::PublishProgress() {
  const raft::Raft& raft = *context_.raft;
  const std::optional<raft::SnapshotId>& backup = context_.options.restored_from;
  const bool is_untouched = formation_.IsUntouched(raft.last_index(), raft.term());
  links_.SetOwnProgress(raft.last_index() > (backup ? backup->base.index : raft::Index{0}),
                        is_untouched ? raft::Term{0} : raft.term(), raft.last_index());
}

// Waits until the node serves, because a cluster that has grown is alone at the start of its log.
void Peers::CheckIfStray() {
  const NodeOptions& options = context_.options;
  const bool has_evidence = options.has_join_flag || links_.is_expected_elsewhere();
  if (!has_evidence || context_.is_stray || options.is_restored) return;
  const bool is_alone =
      formation_.delays_founding() ||
      (context_.is_serving && WasAlwaysAlone({.initial = options.bootstrap_members,
                                              .current = context_.raft->configuration(),
                                              .last_id = context_.database->last_node_id()}));
  if (!is_alone) return;
  context_.is_stray = true;
  stray_refusal_ = StrayRefusal(options.node_id, options.has_join_flag);
}

bool Peers::FoundIfDue() {
  if (!context_.has_started || !formation_.delays_founding()) return false;
  CheckIfStray();
  founds_at_ = context_.is_stray
                   ? kNeverLocal
                   : std::min(founds_at_,
                              context_.now + context_.options.founding_delay_ms * kNanosPerMilli);
  if (context_.now < founds_at_) return false;
  founds_at_ = kNeverLocal;
  formation_.FoundAlone();
  return true;
}

void Peers::WarnIfUnprotected() {
  if (!context_.options.would_found_alone || context_.raft->configuration().voters.size() < 2 ||
      std::exchange(has_warned_of_flags_, true)) {
    return;
  }
  context_.outbox.Warn(
      "this member has neither --join nor --peers with other nodes, so it may form a second "
      "cluster if it loses its data directory; replace any --peers with --join and the peer "
      "address of another member");
}

void Peers::Housekeep(const std::string& obstacle) {
  links_.OnTime(context_.now);
  CheckIfStray();
  WarnIfUnprotected();
  std::string reason = formation_.WaitsFor();
  if (reason.empty()) reason = obstacle;
  if (reason == logged_waiting_reason_) return;
  logged_waiting_reason_ = reason;
  context_.outbox.Note(reason.empty() ? "now an active member of the cluster" : std::move(reason));
}

LocalTime Peers::NextWakeup(Timers timers) const {
  if (timers == Timers::kEveryTurn) return removal_message_ ? context_.now : kNeverLocal;
  return std::min(links_.NextWakeup(), participates() ? links_.delays().NextWakeup() : founds_at_);
}

}  // namespace lockd::node
