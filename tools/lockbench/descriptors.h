// Whether the process may open as many files as a run needs: each session is one.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_
#define LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_

#include <cstdint>
#include <string>

#include "tools/lockbench/arguments.h"

namespace lockd::lockbench {

// One line that says what is missing and what to do, or nothing.
[[nodiscard]] std::string CheckDescriptors(const Arguments& arguments, uint64_t limit);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_DESCRIPTORS_H_
