// The entry point of lockd: parses flags, installs signal handlers and sets the exit status.
//
// Threading: called once, by the main thread.
#ifndef LOCKD_SERVER_PROGRAM_H_
#define LOCKD_SERVER_PROGRAM_H_

namespace lockd {

// Returns the exit status. If the node fails, exits the process instead of returning.
[[nodiscard]] int RunProgram(int argc, char** argv);

}  // namespace lockd

#endif  // LOCKD_SERVER_PROGRAM_H_
