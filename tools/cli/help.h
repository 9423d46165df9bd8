// Formats --help, and generates shell completions and man pages from the same definitions.
//
// Paragraphs are wrapped to 80 columns. Lines that begin with a space are printed unchanged.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_CLI_HELP_H_
#define LOCKD_TOOLS_CLI_HELP_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"

namespace CLI {
class App;
}  // namespace CLI

namespace lockd::cli {

// The headings of the flags that all commands share. The help lists them after all other groups.
inline constexpr char kConnectionGroup[] = "Connection";
inline constexpr char kSecurityGroup[] = "TLS and authentication";

// Returns a command-line parser whose --help has the format described above. That help does not
// list the top-level commands, so the text in `about` has to list them.
[[nodiscard]] std::unique_ptr<CLI::App> NewProgram(const std::string& name,
                                                   const std::string& about);

[[nodiscard]] std::string Wrap(absl::string_view text, size_t columns);

// Returns the help of the program followed by that of each command, for the man page.
[[nodiscard]] std::string FullHelp(const CLI::App& app);

// Return a completion script for the commands and flags of the program.
[[nodiscard]] std::string BashCompletion(const CLI::App& app);
[[nodiscard]] std::string ZshCompletion(const CLI::App& app);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_HELP_H_
