#include "server/node/replication/hand_over.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/raft/transfer.h"
#include "protocol/base/check.h"

namespace lockd::node {
namespace {

using raft::TransferOutcome;

pb::TransferResult WireOf(TransferOutcome outcome) {
  switch (outcome) {
    case TransferOutcome::kIsLeader:
      return pb::TRANSFER_RESULT_TRANSFERRED;
    case TransferOutcome::kNoSuchMember:
      return pb::TRANSFER_RESULT_NO_SUCH_MEMBER;
    case TransferOutcome::kNotVoter:
      return pb::TRANSFER_RESULT_NOT_VOTER;
    case TransferOutcome::kBusy:
      return pb::TRANSFER_RESULT_BUSY;
    case TransferOutcome::kNobody:
      return pb::TRANSFER_RESULT_NOBODY;
    case TransferOutcome::kStarted:
    case TransferOutcome::kNotLeader:
      break;
  }
  LOCKD_UNREACHABLE("outcome ", static_cast<int>(outcome));
}

}  // namespace

void HandOver::On(const RequestRef& request, const pb::TransferLeadershipRequest& wire) {
  const NodeId to{wire.to_node_id()};
  if (context_.is_serving && choice_.HasWorseCertificate(to)) {
    // The reply has no result for this, and every client shows the message of an error.
    connections_.ReplyError(
        request, pb::ERROR_CODE_INVALID_ARGUMENT,
        absl::StrCat("clients cannot connect to node ", to,
                     ", because its certificate has expired or is revoked; renew it first"));
    return;
  }
  // Only of a leader that knows its cluster: another one is about to become one, or is none.
  const TransferOutcome outcome = context_.is_serving ? Transfer(to) : TransferOutcome::kNotLeader;
  switch (outcome) {
    case TransferOutcome::kNotLeader:
      connections_.ReplyNotServing(request);
      return;
    case TransferOutcome::kStarted:
      Started();
      if (!to.is_zero()) choice_.OnOperatorChoice(to, context_.led_term + 1);
      waiting_.push_back({request, to});
      return;
    case TransferOutcome::kIsLeader:
      choice_.OnOperatorChoice(to, context_.led_term);
      [[fallthrough]];
    default:
      Answer(request, WireOf(outcome));
  }
}

TransferOutcome HandOver::Transfer(NodeId to) {
  // Without a target, a transfer in progress is as good as a new one.
  if (to.is_zero()) to = context_.raft->transfer_target();
  if (to.is_zero()) to = choice_.BestSuccessor();
  return to.is_zero() ? TransferOutcome::kNobody : context_.raft->TransferLeadership(to);
}

bool HandOver::Begin() {
  if (Transfer(NodeId{0}) != TransferOutcome::kStarted) return false;
  Started();
  return true;
}

void HandOver::FollowChoice(LocalTime now) {
  context_.raft->GiveWay(choice_.GivesWay());
  if (!context_.is_serving || is_under_way() || now < retry_at_) return;
  const NodeId to = choice_.BetterLeader();
  if (to.is_zero() || context_.raft->TransferLeadership(to) != TransferOutcome::kStarted) return;
  choice_.OnLeaving(to);
  retry_at_ = AddMs(now, kReportsSettleMs);
  Started();
}

// The target finishes its write in flight, writes the remaining entries, and then its vote.
int64_t HandOver::TargetDelayMs() const {
  return 3 * delays_.RoundTripMs(to_).value_or(0) + 4 * delays_.SyncMs(to_).value_or(0);
}

void HandOver::Started() {
  if (is_under_way()) return;
  AnswerAll(context_.options.node_id);  // Their hand-over was given up.
  context_.is_handing_over = true;
  to_ = context_.raft->transfer_target();
  context_.raft->ExtendTransfer(timing_.TicksIn(TargetDelayMs()));
  context_.outbox.Note(absl::StrCat("transferring leadership to node ", to_),
                       {{"peer", absl::StrCat(to_)}});
}

std::string HandOver::WhyGivenUp() const {
  const raft::Raft& raft = *context_.raft;
  if (!raft.HasHeardOf(to_)) return "it does not respond";
  const raft::Index match = raft.MatchIndexOf(to_);
  if (match < raft.last_index()) {
    return absl::StrCat("its disk has the log only up to entry ", match, " of ", raft.last_index());
  }
  return "it was not elected in time";
}

void HandOver::OnTime(LocalTime now) {
  if (is_under_way()) EndIfDecided(now);
  if (waiting_.empty() || is_under_way()) return;
  const NodeId leader = context_.raft->leader_id();
  if (now >= answer_at_ || (!leader.is_zero() && !context_.raft->is_leader())) AnswerAll(leader);
}

void HandOver::EndIfDecided(LocalTime now) {
  if (!deadline_) deadline_ = AddMs(now, delays_.campaign_ms() + TargetDelayMs());
  const raft::Raft& raft = *context_.raft;
  const NodeId leader = raft.leader_id();
  const bool is_decided = !leader.is_zero() && raft.transfer_target().is_zero();
  if (!is_decided && now < *deadline_) return;
  context_.is_handing_over = false;
  deadline_.reset();
  if (leader == context_.options.node_id) {
    context_.outbox.Warn(absl::StrCat("the leadership transfer to node ", to_,
                                      " failed: ", WhyGivenUp(), "; this node remains the leader"),
                         {{"peer", absl::StrCat(to_)}, {"reason", WhyGivenUp()}});
    retry_at_ = now + kRetryPauseMs * kNanosPerMilli;
  }
  // The core asks only a target that has the whole log to campaign.
  const bool may_win = raft.is_leader() && raft.MatchIndexOf(to_) == raft.last_index();
  if (!waiting_.empty()) answer_at_ = AddMs(now, may_win ? kLateWinMs : 0);
}

void HandOver::AnswerAll(NodeId leader) {
  answer_at_ = kNeverLocal;
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    if (leader.is_zero()) {
      connections_.ReplyNotServing(waiting.request);
    } else if (leader == context_.options.node_id) {
      Answer(waiting.request, pb::TRANSFER_RESULT_TIMED_OUT);
    } else {
      const bool is_wanted = waiting.to.is_zero() || waiting.to == leader;
      Answer(waiting.request,
             is_wanted ? pb::TRANSFER_RESULT_TRANSFERRED : pb::TRANSFER_RESULT_ANOTHER_LEADS);
    }
  }
}

void HandOver::Answer(const RequestRef& request, pb::TransferResult result) {
  pb::TransferLeadershipReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_result(result);
  reply.set_leader_id(context_.raft->leader_id().value());
  connections_.Reply(request, reply);
}

}  // namespace lockd::node
