// The lockd program: flags, signals, exit status. No logic.
//
// Threading: called once, by the main thread.
#ifndef LOCKD_SERVER_PROGRAM_H_
#define LOCKD_SERVER_PROGRAM_H_

namespace lockd {

// Returns the exit status. After a failure of the node it ends the process itself.
[[nodiscard]] int RunProgram(int argc, char** argv);

}  // namespace lockd

#endif  // LOCKD_SERVER_PROGRAM_H_
