// Builds the arguments for commands that need a shell, as in `lockctl lock nightly -- 'dump | gzip
// >file'`.
//
// Threading: any; looks for the program in the file system.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_

#include <string>
#include <vector>

namespace lockd::lockctl {

// Returns true if execvp() would find a file for `word`.
[[nodiscard]] bool IsProgram(const std::string& word);

// Returns the arguments to execute. If `command` is a single word that contains spaces or shell
// metacharacters and names no program, the result runs it with /bin/sh. Otherwise `command` is
// returned unchanged.
[[nodiscard]] std::vector<std::string> ForProgramOrShell(std::vector<std::string> command);

// Returns the words that run `line` as `flock -c` does: with $SHELL, or /bin/sh if that is not set.
[[nodiscard]] std::vector<std::string> ForUserShell(const std::string& line);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_SHELL_LINE_H_
