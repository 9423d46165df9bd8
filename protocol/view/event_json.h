// What has happened to a lock as JSON, with the keys that `lockctl watch` has.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_
#define LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

// Null: what does not apply. All of `lock_id`, `token`, ... are, when a prefix is watched and no
// lock of it is held after a gap.
[[nodiscard]] nlohmann::ordered_json ToJson(const LockEvent& event);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_
