// FollowEvents: a command that prints what happens until it is stopped.
//
//   int status = FollowEvents(arguments, {.name = "a"}, [](const LockEvent& event) { ... });
//
// Each line is written at once. A reader that has gone, Ctrl-C and SIGTERM end it with status 0.
// While the cluster does not answer, it says so on stderr once, and goes on.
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

// `show` makes a line of an event, with its end; or nothing. Returns the exit status.
int FollowEvents(const Arguments& arguments, WatchOptions watch,
                 const std::function<std::string(const LockEvent&)>& show);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_EVENT_STREAM_H_
