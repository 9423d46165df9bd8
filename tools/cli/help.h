// Generates shell completions and man pages from the definitions of a command line.
#ifndef LOCKD_TOOLS_CLI_HELP_H_
#define LOCKD_TOOLS_CLI_HELP_H_

#include <memory>
#include <string>

namespace CLI {
class App;
}  // namespace CLI

namespace lockd::cli {

// Returns a command-line parser whose --help has the layout of server/config/help_text.h.
[[nodiscard]] std::unique_ptr<CLI::App> NewProgram(const std::string& name,
                                                   const std::string& about);

// Returns the text of the man page: the help of the program, and then, after a line such as
// "# lockctl lock", what the help of each command adds to it.
[[nodiscard]] std::string FullHelp(const CLI::App& app);

// Return a completion script for the commands and flags of the program.
[[nodiscard]] std::string BashCompletion(const CLI::App& app);
[[nodiscard]] std::string ZshCompletion(const CLI::App& app);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_HELP_H_
