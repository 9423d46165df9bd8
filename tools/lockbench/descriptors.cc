#include "tools/lockbench/descriptors.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "tools/lockbench/load/held_locks.h"

namespace lockd::lockbench {

std::string CheckDescriptors(const Arguments& arguments, uint64_t limit) {
  constexpr uint64_t kOfTheProcess = 16;  // standard streams, event loops, signals, name look-ups
  constexpr uint64_t kNodesAssumed = 5;   // the endpoints may not list every node
  constexpr uint64_t kForEachNode = 3;    // status, snapshot, timeline
  const uint64_t nodes = std::max<uint64_t>(kNodesAssumed, arguments.client.endpoints.size());
  const uint64_t others =
      kOfTheProcess + kForEachNode * nodes + HeldLocks::SessionsFor(arguments.held);
  // A program may have an event loop of its own, and dial all nodes at once.
  const bool has_programs = HasPrograms(arguments.workload);
  const uint64_t each = has_programs ? 5 + nodes : 1;
  const uint64_t needed = each * arguments.connections + others;
  if (needed <= limit) return "";
  return absl::StrCat(
      has_programs ? "--in-flight " : "--connections ", arguments.connections, " needs ", needed,
      " file descriptors, and this process may open ", limit, "; raise the hard limit (ulimit -Hn)",
      limit >= others + each ? absl::StrCat(", or use at most ", (limit - others) / each) : "");
}

}  // namespace lockd::lockbench
