#include "protocol/view/node_json.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/metrics.h"
#include "protocol/view/json.h"

namespace lockd {

const char* RoleName(MemberRole role) {
  switch (role) {
    case MemberRole::kVoter:
      return "voter";
    case MemberRole::kLearner:
      return "learner";
    case MemberRole::kIncoming:
      return "incoming";
    case MemberRole::kOutgoing:
      return "outgoing";
  }
  LOCKD_UNREACHABLE("role ", static_cast<int>(role));
}

Json ToJson(const MemberRecord& member) {
  return {{"node_id", absl::StrCat(member.node_id)},
          {"role", RoleName(member.role)},
          {"peer_address", EscapeName(member.peer_address)},
          {"client_address",
           TextOrNull(!member.client_address.empty(), EscapeName(member.client_address))},
          {"seen", member.was_seen}};
}

Json ToJson(const NodeProblem& problem) {
  return {{"code", EscapeName(problem.code)},
          {"message", EscapeName(problem.message)},
          {"unusable", problem.is_unusable}};
}

Json ToJson(const NodeStatus& node) {
  const bool is_formed = !node.cluster_id.is_zero();
  Json json = {{"node_id", absl::StrCat(node.node_id)},
               {"role", EscapeName(node.role)},
               {"leader_id", TextOrNull(!node.leader_id.is_zero(), absl::StrCat(node.leader_id))},
               {"client_address", EscapeName(node.client_address)},
               {"version", EscapeName(node.version)},
               {"cluster_id", TextOrNull(is_formed, absl::StrCat(node.cluster_id))},
               {"cluster_name", EscapeName(node.cluster_name)},
               {"digest", EscapeName(node.digest)},
               {"disk_is_low", node.disk_is_low}};
  for (const Metric& metric : kMetrics) json[std::string(metric.name)] = 0;
  for (const NodeMetric& metric : node.metrics) json[EscapeName(metric.name)] = metric.value;
  json["notices"] = Json::array();
  for (const std::string& notice : node.notices) json["notices"].push_back(EscapeName(notice));
  json["members"] = Json::array();
  for (const MemberRecord& member : node.members) {
    const bool is_known = member.liveness != Liveness::kUnknown;
    Json shown = ToJson(member);
    shown["alive"] = is_known ? Json(member.liveness == Liveness::kUp) : Json(nullptr);
    shown["alive_age_ms"] = NumberOrNull(is_known, member.liveness_age_ms);
    json["members"].push_back(std::move(shown));
  }
  json["problems"] = Json::array();
  for (const NodeProblem& problem : node.problems) json["problems"].push_back(ToJson(problem));
  return json;
}

NodeHealth HealthOf(const NodeStatus& node) {
  // A node that is still loading its state or joining its cluster may already know a leader.
  const bool is_serving =
      !node.leader_id.is_zero() && (node.role == "leader" || node.role == "follower");
  const std::string name = absl::StrCat("node ", node.node_id, " ");
  if (!is_serving) {
    return {false, absl::StrCat(name, "is not ready: ", node.role,
                                node.leader_id.is_zero() ? ", knows no leader" : "")};
  }
  for (const NodeProblem& problem : node.problems) {
    if (problem.is_unusable) return {false, absl::StrCat(name, "is unusable: ", problem.message)};
  }
  if (node.role == "leader") return {true, absl::StrCat(name, "leads")};
  return {true, absl::StrCat(name, "follows node ", node.leader_id)};
}

}  // namespace lockd
