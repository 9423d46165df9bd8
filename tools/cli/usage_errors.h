// What is said about a word on the command line that fits nowhere: the nearest name, or the right
// form.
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

// Names of the commands of `app`, and of its flags with their dashes; hidden ones left out.
[[nodiscard]] std::vector<std::string> CommandNames(const CLI::App& app);
[[nodiscard]] std::vector<std::string> FlagNames(const CLI::App& app);

// "there is no command stauts; did you mean status?"
[[nodiscard]] std::string NoSuchCommand(const CLI::App& app, absl::string_view word);

// About this word.
[[nodiscard]] std::string ExplainUnexpected(const CLI::App& app, const std::string& word);
// After a parse that has left words over: about the first of them.
[[nodiscard]] std::string ExplainUnexpected(const CLI::App& app);

// Parse marks words that CLI11 would otherwise take for a list of values.
inline constexpr char kLiteral = '\1';
[[nodiscard]] inline std::string AsTyped(std::string word) {
  if (!word.empty() && word.front() == kLiteral) word.erase(word.begin());
  return word;
}

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_USAGE_ERRORS_H_
