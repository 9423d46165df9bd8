// `lockbench compare` is a program of its own (tools/lockbench/compare), which few need and no
// default target builds.
//
// Threading: the main thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_H_

namespace lockd::lockbench {

// Becomes that program, with the arguments after words[0]. If it cannot, it says why and returns
// the exit status.
[[nodiscard]] int ExecCompare(char** words);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_H_
