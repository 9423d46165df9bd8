#include "server/config/help_text.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace lockd {
namespace {

constexpr size_t kHelpColumns = 80;

// Returns one entry of a list: its name, and below it the description. `suffix` is never broken.
std::string HelpEntry(const std::string& name, const std::string& description,
                      const std::string& suffix = "") {
  constexpr size_t kIndent = 6;
  std::string text = "\n" + Wrap(description, kHelpColumns - kIndent);
  if (!suffix.empty()) {
    const bool fits = kIndent + text.size() - text.rfind('\n') + suffix.size() <= kHelpColumns;
    absl::StrAppend(&text, fits ? " " : "\n", suffix);
  }
  const std::string next_line = "\n" + std::string(kIndent, ' ');
  return absl::StrCat("  ", name, absl::StrReplaceAll(text, {{"\n", next_line}}), "\n");
}

std::string HelpSection(const std::string& heading, const std::string& entries) {
  return entries.empty() ? "" : absl::StrCat("\n", heading, ":\n", entries);
}

std::string FlagEntry(const CLI::Option& flag) {
  std::vector<std::string> names;
  names.reserve(flag.get_snames().size() + flag.get_lnames().size());
  for (const std::string& name : flag.get_snames()) names.push_back("-" + name);
  for (const std::string& name : flag.get_lnames()) names.push_back("--" + name);
  std::string line = absl::StrJoin(names, ", ");
  const bool has_value = flag.get_items_expected_max() > 0;
  if (has_value) absl::StrAppend(&line, " ", flag.get_type_name());
  if (!flag.get_envname().empty()) {
    line = absl::StrFormat("%-40s  [env: %s]", line, flag.get_envname());
  }
  const bool has_default = has_value && !flag.get_default_str().empty();
  return HelpEntry(line, flag.get_description(),
                   has_default ? absl::StrCat("[default: ", flag.get_default_str(), "]") : "");
}

// Newer versions of CLI11 list the program's options among those of a command that accepts them.
bool IsInherited(const CLI::App& command, const CLI::Option* option) {
  const CLI::App* const program = command.get_parent();
  return program != nullptr && std::ranges::count(program->get_options(), option) > 0;
}

std::string OptionSections(const CLI::App& command) {
  std::vector<const CLI::Option*> options = command.get_options();
  std::stable_partition(options.begin(), options.end(), [&](const CLI::Option* option) {
    return option != command.get_help_ptr();
  });
  std::vector<std::string> groups = {"Arguments", "Options", kConnectionGroup, kSecurityGroup};
  std::map<std::string, std::string> entries;
  for (const CLI::Option* option : options) {
    if (option->get_group().empty() || IsInherited(command, option)) continue;
    if (option->get_positional()) {
      entries["Arguments"] +=
          HelpEntry(option->get_name(/*positional=*/true), option->get_description());
    }
    // The spelling of the default group depends on the version of CLI11.
    const std::string group = option->get_group() == "OPTIONS" ? "Options" : option->get_group();
    if (std::ranges::count(groups, group) == 0) groups.insert(groups.end() - 2, group);
    if (option->nonpositional()) entries[group] += FlagEntry(*option);
  }
  std::string text;
  for (const std::string& group : groups) text += HelpSection(group, entries[group]);
  return text;
}

std::string UsageLine(const CLI::App& command, const std::string& path) {
  if (absl::StrContains(command.get_description(), "\nUsage:")) return "";
  std::string line = absl::StrCat("\nUsage: ", path, " [OPTIONS]");
  for (const CLI::Option* option : command.get_options()) {
    if (!option->get_positional()) continue;
    const std::string name = absl::StrCat(option->get_name(/*positional=*/true),
                                          option->get_expected_max() > 1 ? "..." : "");
    absl::StrAppend(&line, " ", option->get_required() ? name : absl::StrCat("[", name, "]"));
  }
  return line + (command.get_subcommands({}).empty() ? "\n" : " [SUBCOMMAND]\n");
}

std::string SubcommandSection(const CLI::App& command) {
  if (command.get_parent() == nullptr) return "";
  std::string entries;
  for (const CLI::App* subcommand : command.get_subcommands({})) {
    if (subcommand->get_group().empty()) continue;
    const std::string about = subcommand->get_description();
    entries += HelpEntry(subcommand->get_display_name(true), about.substr(0, about.find("\n\n")));
  }
  return HelpSection("Subcommands", entries);
}

}  // namespace

void UseHelpLayout(CLI::App& program) {
  program.formatter_fn([](const CLI::App* command, const std::string& path, CLI::AppFormatMode) {
    const std::string footer = Wrap(command->get_footer(), kHelpColumns);
    return absl::StrCat(Wrap(command->get_description(), kHelpColumns), "\n",
                        UsageLine(*command, path), OptionSections(*command),
                        SubcommandSection(*command),
                        footer.empty() ? "" : absl::StrCat("\n", footer, "\n"));
  });
}

std::string Wrap(absl::string_view text, size_t columns) {
  std::string wrapped;
  size_t column = 0;       // The length of the last output line.
  bool continues = false;  // Whether the last output line is part of a paragraph.
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const bool is_text = !line.empty() && line.front() != ' ';
    if (!is_text || !continues) {
      if (line.data() != text.data()) wrapped += '\n';
      column = 0;
    }
    continues = is_text;
    if (!is_text) {
      absl::StrAppend(&wrapped, line);
      continue;
    }
    for (const absl::string_view word : absl::StrSplit(line, ' ', absl::SkipEmpty())) {
      if (column > 0 && column + 1 + word.size() > columns) {
        wrapped += '\n';
        column = 0;
      }
      absl::StrAppend(&wrapped, column > 0 ? " " : "", word);
      column += (column > 0 ? 1 : 0) + word.size();
    }
  }
  return wrapped;
}

}  // namespace lockd
