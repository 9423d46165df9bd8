// Formats one lock as text: its holders and, for `explain`, its queue. The JSON form is in
// protocol/view/lock_json.h.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_VIEW_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_VIEW_H_

#include <cstdint>
#include <string>

#include "protocol/base/lock_mode.h"
#include "protocol/view/lock_json.h"
#include "protocol/view/records.h"
#include "tools/cli/terminal.h"

namespace lockd::lockctl {

// Returns one line for each field. Several holders are shown as a table.
[[nodiscard]] std::string ToText(const LockRecord& lock, const cli::Screen& screen = {});
// Returns the same, followed by tables of the waiters and of the holds that ended last.
[[nodiscard]] std::string ToText(const ExplainedLock& explained, const cli::Screen& screen = {});

// Returns a text such as "shared", "2 permits" or "2 of 3 permits". `of` is 0 if it is unknown.
[[nodiscard]] std::string ShownMode(LockMode mode, uint64_t permits, uint64_t of = 0);
// Returns the owner id, or "session N" if the owner id is empty.
[[nodiscard]] std::string ShownOwner(const std::string& owner_id, SessionId session_id,
                                     const cli::Screen& screen = {});

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_VIEW_H_
