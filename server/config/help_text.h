// Formats --help for lockd and its subcommands.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_CONFIG_HELP_TEXT_H_
#define LOCKD_SERVER_CONFIG_HELP_TEXT_H_

#include <string>

namespace CLI {
class App;
}  // namespace CLI

namespace lockd {

// Returns the description, the subcommands, the arguments, the flags by group, and the footer.
// Descriptions of flags are wrapped to 80 columns. The command's own description and footer are
// printed as they are. The first line of a subcommand's description is its summary.
[[nodiscard]] std::string HelpText(const CLI::App& command);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_HELP_TEXT_H_
