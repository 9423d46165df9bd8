#include "tools/cli/usage_errors.h"

#include <CLI/CLI.hpp>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/nearest_name.h"
#include "protocol/base/text.h"

namespace lockd::cli {
namespace {

std::string DidYouMean(absl::string_view word, const std::vector<std::string>& names) {
  const std::string nearest = NearestName(word, names);
  return nearest.empty() ? "" : absl::StrCat("; did you mean ", nearest, "?");
}

std::string ExplainFlag(const CLI::App& app, const std::string& word) {
  const std::string flag = word.substr(0, word.find('='));
  const auto& commands = app.get_subcommands();
  if (!commands.empty() && commands.front()->get_option_no_throw(flag) != nullptr) {
    return absl::StrCat("write ", flag, " after ", commands.front()->get_name());
  }
  return absl::StrCat("unknown flag ", EscapeName(flag), DidYouMean(flag, FlagNames(app)));
}

}  // namespace

std::vector<std::string> CommandNames(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (!command->get_group().empty()) names.push_back(command->get_name());
  }
  return names;
}

std::vector<std::string> FlagNames(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty()) continue;
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  }
  return names;
}

std::string NoSuchCommand(const CLI::App& app, absl::string_view word) {
  return absl::StrCat("unknown command ", EscapeName(word), DidYouMean(word, CommandNames(app)));
}

std::string ExplainUnexpected(const CLI::App& app, const std::string& word) {
  if (absl::StartsWith(word, "-")) return ExplainFlag(app, word);
  if (ParseHostPort(word).ok() && app.get_option_no_throw("--endpoints") != nullptr) {
    return absl::StrCat(
        EscapeName(word),
        " looks like an address; to name nodes, write --endpoints HOST:PORT,HOST:PORT");
  }
  if (app.get_subcommands().empty() && !CommandNames(app).empty()) return NoSuchCommand(app, word);
  return absl::StrCat(
      "unexpected argument \"", EscapeName(word), "\"",
      app.get_options([](const CLI::Option* option) { return option->get_positional(); }).empty()
          ? ""
          : "; text with spaces needs quotes");
}

std::string ExplainUnexpected(const CLI::App& app) {
  for (const std::string& word : app.remaining()) {
    if (word != "--") return ExplainUnexpected(app, AsTyped(word));
  }
  const auto& commands = app.get_subcommands();
  return commands.empty() ? "too many arguments" : ExplainUnexpected(*commands.front());
}

}  // namespace lockd::cli
