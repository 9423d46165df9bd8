// Error messages for unexpected command-line arguments. They suggest a similar name or the correct
// syntax.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_CLI_USAGE_ERRORS_H_
#define LOCKD_TOOLS_CLI_USAGE_ERRORS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace CLI {
class App;
}  // namespace CLI

namespace lockd::cli {

// Return the names of the commands of `app`, and of its flags with their dashes. Hidden ones are
// omitted.
[[nodiscard]] std::vector<std::string> CommandNames(const CLI::App& app);
[[nodiscard]] std::vector<std::string> FlagNames(const CLI::App& app);

// Returns a message such as "unknown command stauts; did you mean status?".
[[nodiscard]] std::string NoSuchCommand(const CLI::App& app, absl::string_view word);

// Returns a message that explains why `app` does not accept `word`.
[[nodiscard]] std::string ExplainUnexpected(const CLI::App& app, const std::string& word);
// Returns a message that explains why `app` rejects the first argument that it did not consume.
[[nodiscard]] std::string ExplainUnexpected(const CLI::App& app);

// cli::Parse (options.h) puts this byte before arguments such as "[a,b]", which CLI11 would
// otherwise split into a list. AsTyped removes the byte again.
inline constexpr char kLiteral = '\1';
[[nodiscard]] inline std::string AsTyped(std::string word) {
  if (!word.empty() && word.front() == kLiteral) word.erase(word.begin());
  return word;
}

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_USAGE_ERRORS_H_
