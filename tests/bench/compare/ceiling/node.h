// The ceiling is a server that does only the work required of a three-node lock service that syncs
// before it replies. It shows how fast such a service can be on this machine. It is not a usable
// lock service: it has no election, recovery, expiry or catch-up.
//
//   leader     read all sockets -> send one batch -> synced write; any two nodes: apply, reply
//   follower   recv -> synced write -> send
//
// The leader sends a batch without waiting for earlier ones to commit, or for a slow disk.
//
// Give the ceiling every technique that lockd gains, and avoid adding system calls: a slower
// ceiling makes lockd look better than it is.
//
// Threading: one thread, plus the writer threads of its Log.
#ifndef LOCKD_TESTS_BENCH_COMPARE_CEILING_NODE_H_
#define LOCKD_TESTS_BENCH_COMPARE_CEILING_NODE_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"

namespace lockd::compare::ceiling {

// If this is the program's first argument, the program runs as a ceiling node. The remaining
// arguments are the node's port and, for a leader, the ports of its followers.
inline constexpr char kNodeCommand[] = "ceiling-node";

// Runs a node, with its log in the working directory, until an error occurs, and returns the error.
// If `followers` is not empty, the node is the leader. It then needs exactly two followers, which
// must already be listening.
absl::Status RunNode(uint16_t port, const std::vector<uint16_t>& followers);

}  // namespace lockd::compare::ceiling

#endif  // LOCKD_TESTS_BENCH_COMPARE_CEILING_NODE_H_
