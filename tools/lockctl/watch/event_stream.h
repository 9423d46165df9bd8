// FollowEvents prints lock events until it is stopped.
//
//   int status = FollowEvents(arguments, {.name = "a"}, [](const LockEvent& event) { ... });
//
// Lines are not buffered. Ctrl-C, SIGTERM and a closed pipe end the stream with status 0. If the
// cluster is unavailable at the start, FollowEvents fails. If it becomes unavailable later, each
// new error is printed once on stderr, and the watch keeps trying.
//
// Threading: runs everything on the calling thread.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_STREAM_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_STREAM_H_

#include <functional>
#include <string>

#include <lockd/watch.h>
#include "protocol/view/records.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

// `show` returns the line for an event, including the newline, or an empty string to skip it.
// Returns the exit status.
int FollowEvents(const Arguments& arguments, WatchOptions watch,
                 const std::function<std::string(const LockEvent&)>& show);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_STREAM_H_
