// `lockctl lock nightly -- 'dump | gzip >file'`: a command that only a shell understands.
//
// Threading: any; looks for the program in the file system.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_

#include <string>
#include <vector>

namespace lockd::lockctl {

// Returns true if execvp() would find a file for `word`.
[[nodiscard]] bool IsProgram(const std::string& word);

// The words to run. A single word with spaces or other signs of the shell, which is no program's
// name, is given to /bin/sh; anything else stays as it is.
[[nodiscard]] std::vector<std::string> ForProgramOrShell(std::vector<std::string> command);

// Returns the words that run `line` as `flock -c` does: with $SHELL, or /bin/sh if that is not set.
[[nodiscard]] std::vector<std::string> ForUserShell(const std::string& line);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_
