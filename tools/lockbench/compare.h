// Starts `lockbench compare`. It is a separate program (tests/bench/compare) that is not built
// by default, because few users need it.
//
// Threading: the main thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_H_

namespace lockd::lockbench {

// Replaces this process with lockbench-compare, passing the arguments after words[0]. Returns only
// on failure: it then prints the reason and returns the exit status.
[[nodiscard]] int ExecCompare(char** words);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_H_
