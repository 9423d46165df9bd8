// The ceiling: the least work that a lock service with three nodes must do if it syncs before it
// answers. It shows how fast such a service can be on this machine. It is not one itself: it has no
// election, recovery, expiry or catch-up.
//
//   leader     read all sockets -> send one batch -> pwrite, fdatasync -> majority: apply, answer
//   follower   recv -> pwrite, fdatasync -> send
//
// Each system call that is added here lowers the mark that lockd is measured against.
//
// Threading: one thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_CEILING_NODE_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_CEILING_NODE_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"

namespace lockd::compare::ceiling {

// The first argument with which this program becomes a node; its port and its followers' follow.
inline constexpr char kNodeCommand[] = "ceiling-node";

// Serves until something fails, with a log in the working directory. A node with followers leads;
// there must be two, which listen already.
absl::Status RunNode(uint16_t port, const std::vector<uint16_t>& followers);

}  // namespace lockd::compare::ceiling

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_CEILING_NODE_H_
