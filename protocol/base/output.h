// Programs that print results pass their exit status through Finish, so that a full disk or a
// closed pipe cannot lose its output unnoticed:
//
//   int main(int argc, char** argv) { return lockd::Finish("sim", Main(argc, argv)); }
//
// Threading: the main thread, while no other thread prints.
#ifndef LOCKD_PROTOCOL_BASE_OUTPUT_H_
#define LOCKD_PROTOCOL_BASE_OUTPUT_H_

namespace lockd {

// The work succeeded, but the output could not be written. The same number as kExitRefused.
inline constexpr int kExitNotWritten = 4;

// Flushes standard output and returns `exit_status`. If any output could not be written, prints the
// reason to stderr and, if `exit_status` is 0, returns kExitNotWritten instead.
[[nodiscard]] int Finish(const char* program, int exit_status);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_OUTPUT_H_
