// Checks that the process may open enough file descriptors for a run. Each session needs one.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_
#define LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_

#include <cstdint>
#include <string>

#include "tools/lockbench/arguments.h"

namespace lockd::lockbench {

// Returns a one-line error message, or an empty string if `limit` is high enough.
[[nodiscard]] std::string CheckDescriptors(const Arguments& arguments, uint64_t limit);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_
