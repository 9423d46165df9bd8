// How --help looks, and what is made of the same texts: completion in shells, man pages.
//
// Texts are paragraphs, which are broken to fit; lines that begin with a space stay as they are.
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

// The command line of a program. Its help names its commands in `about`; each explains itself.
[[nodiscard]] std::unique_ptr<CLI::App> NewProgram(const std::string& name,
                                                   const std::string& about);

[[nodiscard]] std::string Wrap(absl::string_view text, size_t columns);

// The help of the program and of all its commands, one after the other: its manual.
[[nodiscard]] std::string FullHelp(const CLI::App& app);

// A script that teaches bash or zsh the commands and flags of the program.
[[nodiscard]] std::string BashCompletion(const CLI::App& app);
[[nodiscard]] std::string ZshCompletion(const CLI::App& app);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_HELP_H_
