// How lockctl shows one lock to people: its holders and, for `explain`, who waits for it and why.
// As JSON: protocol/view/lock_json.h.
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

// A line for each field; several holders are a table.
[[nodiscard]] std::string ToText(const LockRecord& lock, const cli::Screen& screen = {});
// ... and a table of those that wait.
[[nodiscard]] std::string ToText(const ExplainedLock& explained, const cli::Screen& screen = {});

// "shared", "2 permits", "2 of 3 permits"; `of` 0: not known.
[[nodiscard]] std::string ShownMode(LockMode mode, uint64_t permits, uint64_t of = 0);
// Who it is; a session by its number when it has no name.
[[nodiscard]] std::string ShownOwner(const std::string& owner_id, SessionId session_id,
                                     const cli::Screen& screen = {});

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_VIEW_H_
