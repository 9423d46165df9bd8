// Formats lock events as text for `watch` and `observe`.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_VIEW_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_VIEW_H_

#include <string>

#include "protocol/view/event_json.h"
#include "protocol/view/records.h"
#include "tools/cli/terminal.h"

namespace lockd::lockctl {

// Returns a line such as "1234 orders/1: granted to web-1:4711, token 77".
[[nodiscard]] std::string ToText(const LockEvent& event, const cli::Screen& screen = {});
// For an event that LeaderChanges returns, returns a line such as "web-1:4711 leads with token 77".
[[nodiscard]] std::string ToLeaderText(const LockEvent& event, const cli::Screen& screen = {});

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_VIEW_H_
