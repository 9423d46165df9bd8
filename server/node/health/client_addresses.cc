#include "server/node/health/client_addresses.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace lockd::node {

std::vector<ProbeTarget> ClientAddresses::Targets() const {
  std::vector<ProbeTarget> targets;
  for (const state::Member& peer : formation_.peers()) {
    if (!peer_links_.IsLinked(peer.node_id)) continue;
    targets.push_back({peer.node_id, formation_.ClientAddressOf(peer.node_id)});
  }
  return targets;
}

void ClientAddresses::OnProbed(NodeId member, std::string error) {
  Result& result = results_[member];
  result.failures = error.empty() ? 0 : std::min(result.failures + 1, kFailuresMax + 1);
  if (error.empty() || result.failures == kFailuresMax) result.works = error.empty();
  result.error = std::move(error);
}

void ClientAddresses::Update(LocalTime now) {
  std::erase_if(results_, [this](const auto& each) { return !peer_links_.IsLinked(each.first); });
  const bool is_overloaded = overloaded_at_ && now < AddMs(*overloaded_at_, kOverloadMs);
  bool works = false;
  bool fails = false;
  bool has_stopped_working = false;
  for (const state::Member& peer : formation_.peers()) {
    const PeerLinks::Feedback feedback = peer_links_.FeedbackFrom(peer.node_id);
    if (feedback.address_works) {
      works = true;
      reached_by_.insert(peer.node_id);
    } else if (feedback.address_fails && !is_overloaded) {
      // A peer that nobody reaches may fail because of its own firewall.
      fails |= IsKnownToBeReachable(peer.node_id);
      has_stopped_working |= reached_by_.erase(peer.node_id) > 0;
    }
  }
  if (has_stopped_working && !works) reached_by_.clear();
  is_hidden_ = fails && !is_reachable();
}

std::optional<bool> ClientAddresses::Reaches(NodeId member) const {
  const auto found = results_.find(member);
  return found == results_.end() ? std::nullopt : found->second.works;
}

// A node behind a firewall reaches no other node itself, so it relies on their reports. But a report
// may rest on this node's earlier probes, until the member has learned that they now fail.
bool ClientAddresses::IsKnownToBeReachable(NodeId member) const {
  if (member == options_.node_id) return is_reachable();
  const auto own = results_.find(member);
  if (own != results_.end() && own->second.failures <= kFailuresMax) {
    return own->second.failures == 0;
  }
  const pb::PeerProbe* probe = peer_links_.delays().LastProbeOf(member);
  return probe != nullptr && probe->is_reachable();
}

std::string ClientAddresses::Problem() const {
  const std::string& own = options_.client_address;
  std::vector<std::string> failures;
  if (is_hidden_) {
    failures.push_back("no peer can connect to this node's client address " + own);
  }
  for (const auto& [member, result] : results_) {
    if (result.works.value_or(true)) continue;
    const std::string address = formation_.ClientAddressOf(member);
    failures.push_back(absl::StrCat("cannot connect to node ", member, " at its client address ",
                                    address, ": ", result.error));
  }
  if (failures.empty()) return "";
  return absl::StrJoin(failures, "; ") + "; check --client-advertise and the firewalls";
}

}  // namespace lockd::node
