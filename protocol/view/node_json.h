// Converts a node's status to the JSON of `lockctl status` and `member list`, and to a health
// check.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_NODE_JSON_H_
#define LOCKD_PROTOCOL_VIEW_NODE_JSON_H_

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

[[nodiscard]] nlohmann::ordered_json ToJson(const MemberRecord& member);
[[nodiscard]] nlohmann::ordered_json ToJson(const NodeProblem& problem);
// Each member also has `alive` (true, false, or null if unknown) and `alive_age_ms`.
[[nodiscard]] nlohmann::ordered_json ToJson(const NodeStatus& node);

[[nodiscard]] const char* RoleName(MemberRole role);

struct NodeHealth {
  bool is_serving = false;  // the node is the leader or follows one, and is not unusable
  std::string verdict;      // "node 2 follows node 1"
};
[[nodiscard]] NodeHealth HealthOf(const NodeStatus& node);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_NODE_JSON_H_
