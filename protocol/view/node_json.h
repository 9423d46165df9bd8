// A node and its members as JSON, with the keys that `lockctl status` and `member list` have; and
// whether the node can be used.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_NODE_JSON_H_
#define LOCKD_PROTOCOL_VIEW_NODE_JSON_H_

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

[[nodiscard]] nlohmann::ordered_json ToJson(const MemberRecord& member);
[[nodiscard]] nlohmann::ordered_json ToJson(const NodeStatus& node);

[[nodiscard]] const char* RoleName(MemberRole role);

struct NodeHealth {
  bool is_serving = false;  // it leads, or follows a leader
  std::string verdict;      // "node 2 follows node 1"
};
[[nodiscard]] NodeHealth HealthOf(const NodeStatus& node);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_NODE_JSON_H_
