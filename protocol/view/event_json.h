// Converts a lock event to the JSON that `lockctl watch` prints.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_
#define LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

// Keys that do not apply are null. If a prefix watch restarts after a gap and no lock with that
// prefix is held, `lock_id`, `token` and the other keys of a lock are all null.
[[nodiscard]] nlohmann::ordered_json ToJson(const LockEvent& event);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_EVENT_JSON_H_
