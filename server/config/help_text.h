// Formats --help for lockd and its tools. The layout of CLI11 changes between its versions.
#ifndef LOCKD_SERVER_CONFIG_HELP_TEXT_H_
#define LOCKD_SERVER_CONFIG_HELP_TEXT_H_

#include <cstddef>
#include <string>

#include "absl/strings/string_view.h"

namespace CLI {
class App;
}  // namespace CLI

namespace lockd {

// The headings of the flags that all commands share. The help lists them after all other groups.
inline constexpr char kConnectionGroup[] = "Connection";
inline constexpr char kSecurityGroup[] = "TLS and authentication";

// Sets the layout for `program` and for the commands that are added later. The help has the
// description, a usage line unless the description has one, the arguments, the flags by group, and
// the footer. A command's help lists its subcommands, but the description of the program has to
// list the top-level commands itself.
void UseHelpLayout(CLI::App& program);

// Wraps the paragraphs of `text`. Lines that begin with a space are left unchanged.
[[nodiscard]] std::string Wrap(absl::string_view text, size_t columns);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_HELP_TEXT_H_
