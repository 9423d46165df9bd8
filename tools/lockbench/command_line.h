// The command line of lockbench: its flags and its help.
//
// Threading: pure value (LOCKD_ENDPOINTS is read).
#ifndef LOCKD_TOOLS_LOCKBENCH_COMMAND_LINE_H_
#define LOCKD_TOOLS_LOCKBENCH_COMMAND_LINE_H_

#include <variant>

#include "tools/cli/options.h"
#include "tools/lockbench/arguments.h"

namespace lockd::lockbench {

// The arguments, or how to end without any work.
using ParsedCommandLine = std::variant<Arguments, cli::Ending>;
[[nodiscard]] ParsedCommandLine ParseCommandLine(int argc, const char* const* argv);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_COMMAND_LINE_H_
