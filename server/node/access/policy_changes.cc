#include "server/node/access/policy_changes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/policy_wire.h"
#include "server/node/access/caller.h"
#include "server/node/access/message_fields.h"
#include "server/state/command.h"

namespace lockd::node {
namespace {

constexpr int64_t kOfferPauseMs = 500;

}  // namespace

void PolicyChanges::On(const RequestRef& request, const pb::SetPolicyRequest& wire) {
  state::SetPolicy command{PolicyOf(wire.policy())};
  // Submit() reports all other errors.
  if (context_.is_serving && Validate(command.policy).ok()) {
    if (const std::string why = WhyRefused(request.connection, command.policy); !why.empty()) {
      links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, why);
      return;
    }
  }
  const size_t bytes = SizeOf(command.policy);
  commands_.Submit(request, std::move(command), bytes, Admission::kWindDown);
}

std::string PolicyChanges::WhyRefused(ConnectionId author, const Policy& policy) const {
  if (policy.is_none()) return "";
  if (const NodeId open = peer_links_.FirstWithout(kPeerFeatureOnlyTls); !open.is_zero()) {
    return absl::StrCat("a policy needs TLS on all nodes, and node ", open,
                        " accepts plain connections: start it with --certificate, --key and "
                        "--authority, and without --tls optional");
  }
  // Only the first policy requires all nodes to be up. Revoking a right must not wait for a node.
  for (const state::Member& peer : context_.formation.peers()) {
    if (context_.database->has_policy() || peer_links_.IsLinked(peer.node_id)) continue;
    return absl::StrCat(
        "the first policy needs all nodes up, to verify that they require TLS, but node ",
        peer.node_id, " is unreachable");
  }
  RightsCache cache;
  const Caller then(std::make_shared<state::PolicyRecord>(state::PolicyRecord{policy, 0, {}}),
                    links_.CredentialsOf(author), &cache);
  if (then.rights().Allow(Verb::kPolicy)) return "";
  return absl::StrCat(
      "this policy would lock you out: under it, ", then.name(),
      " could not set the next one. Add a rule with may = [\"policy\"] for yourself");
}

void PolicyChanges::OfferOverride(LocalTime now) {
  const raft::Raft& raft = *context_.raft;
  const state::LockDatabase& database = *context_.database;
  // Wait until the state is current, because a stale state may not show that this override file has
  // already been used.
  if (raft.leader_id().is_zero() || context_.applied.term != raft.term() ||
      database.cluster_id().is_zero())
    return;
  const state::SetPolicy& own = *context_.options.policy_override;
  const bool is_first = offer_at_ == LocalTime{};
  if (database.IsOverrideUsed(own.file_hash)) {
    has_override_ = false;
    const bool is_own_change = !is_first && database.policy()->policy == own.policy;
    context_.outbox.Warn(
        is_own_change
            ? "--policy-override is the cluster's policy now; remove the flag before the next start"
            : "--policy-override is ignored: this file was used before. To "
              "use it again, change a comment in it");
    return;
  }
  if (now < offer_at_) return;
  offer_at_ = now + kOfferPauseMs * kNanosPerMilli;
  // If the feature level is too low for a policy, the leader may not understand the frame.
  const absl::Status valid =
      state::ValidateCommand(own, database.settings(), database.feature_level());
  if (!valid.ok()) {
    if (is_first)
      context_.outbox.Warn(
          absl::StrCat("--policy-override cannot be applied yet: ", valid.message()));
    return;
  }
  OverrideMessage message{.from = context_.options.node_id, .to = raft.leader_id(), .wire = {}};
  FillPolicy(own.policy, message.wire.mutable_policy());
  message.wire.set_file_hash(own.file_hash);
  if (message.to == message.from) {
    OnOverride(message);
  } else {
    peer_links_.Send(message);
  }
}

void PolicyChanges::OnOverride(const OverrideMessage& message) {
  const state::LockDatabase& database = *context_.database;
  state::SetPolicy command{PolicyOf(message.wire.policy()), message.wire.file_hash()};
  const bool is_under_way = std::any_of(proposed_.begin(), proposed_.end(), [&](const auto& other) {
    return other.first == message.from || other.second.file_hash() == command.file_hash;
  });
  if (!context_.is_serving || is_under_way || command.file_hash == 0 ||
      database.IsOverrideUsed(command.file_hash) ||
      !state::ValidateCommand(command, database.settings(), database.feature_level()).ok()) {
    return;
  }
  proposed_[message.from] = message.wire;
  const size_t bytes = SizeOf(command.policy);
  group_commit_.Add(std::move(command), bytes, Nobody{});
}

void PolicyChanges::AuditOverrides() {
  std::erase_if(proposed_, [this](const auto& proposed) {
    const bool is_done = context_.database->IsOverrideUsed(proposed.second.file_hash());
    if (!is_done && context_.is_serving) return false;
    Fields fields = {{"principal", absl::StrCat("node ", proposed.first)}};
    pb::SetPolicyRequest as_request;
    *as_request.mutable_policy() = proposed.second.policy();
    AddMessageFields(as_request, &fields);
    fields.emplace_back("result", is_done ? "done" : "unknown");
    links_.journal().Audit("policy-override", std::move(fields));
    return true;
  });
}

}  // namespace lockd::node
