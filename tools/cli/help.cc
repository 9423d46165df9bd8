#include "tools/cli/help.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <functional>
#include <memory>
#include <sstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "tools/cli/usage_errors.h"

namespace lockd::cli {
namespace {

constexpr size_t kHelpColumns = 80;
constexpr size_t kFlagColumns = 28;

class ShortHelp : public CLI::Formatter {
 public:
  ShortHelp() {
    column_width(kFlagColumns);
    label("Positionals", "Arguments");
  }

  std::string make_description(const CLI::App* app) const override {
    return Wrap(app->get_description(), kHelpColumns) + "\n\n";
  }
  std::string make_footer(const CLI::App* app) const override {
    return Wrap(app->get_footer(), kHelpColumns) + "\n";
  }
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    return absl::StrCat(make_description(app), make_usage(app, std::move(name)),
                        make_positionals(app), FlagGroups(app), make_subcommands(app, mode), "\n",
                        make_footer(app));
  }

  std::string FlagGroups(const CLI::App* app) const {
    // Groups appear in the order of their first flag, except that those of all commands come last.
    std::vector<std::string> groups = app->get_groups();
    std::stable_partition(groups.begin(), groups.end(), [](const std::string& group) {
      return group != kConnectionGroup && group != kSecurityGroup;
    });
    std::string text;
    for (const std::string& group : groups) {
      std::vector<const CLI::Option*> flags = app->get_options([&group](const CLI::Option* option) {
        return option->nonpositional() && option->get_group() == group;
      });
      if (group.empty() || flags.empty()) continue;
      std::stable_partition(flags.begin(), flags.end(),
                            [app](const CLI::Option* flag) { return flag != app->get_help_ptr(); });
      text += make_group(group, /*is_positional=*/false, flags);
    }
    return text;
  }

  std::string make_option_opts(const CLI::Option* option) const override {
    const bool has_value = option->nonpositional() && option->get_items_expected_max() > 0;
    return has_value ? " " + option->get_type_name() : "";
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    return Wrap(option->get_description(), kHelpColumns - kFlagColumns);
  }
  std::string make_subcommand(const CLI::App* command) const override {
    const std::string about = command->get_description();
    const std::string first_paragraph = about.substr(0, about.find("\n\n"));
    std::stringstream out;
    CLI::detail::format_help(out, command->get_display_name(true),
                             Wrap(first_paragraph, kHelpColumns - kFlagColumns), kFlagColumns);
    return out.str();
  }
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    return app->get_parent() == nullptr ? "" : CLI::Formatter::make_subcommands(app, mode);
  }
};

// Calls `take(app, path)` for the program ("lockctl") and each command ("lockctl member add").
void ForEachCommand(const CLI::App& app, const std::string& path,
                    const std::function<void(const CLI::App&, const std::string&)>& take) {
  take(app, path);
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    ForEachCommand(*command, absl::StrCat(path, " ", command->get_name()), take);
  }
}

// Returns a branch of a shell `case` for each command. The branch sets `found` to the subcommands
// and flags that may follow the command.
std::string Cases(const CLI::App& app) {
  std::string cases;
  ForEachCommand(app, app.get_name(), [&](const CLI::App& command, const std::string& path) {
    std::vector<std::string> words = CommandNames(command);
    const std::vector<std::string> flags = FlagNames(command);
    words.insert(words.end(), flags.begin(), flags.end());
    for (const CLI::Option* option : command.get_options()) {
      for (const std::string& letter : option->get_snames()) words.push_back("-" + letter);
    }
    absl::StrAppend(&cases, "      '", path, "') found='", absl::StrJoin(words, " "), "' ;;\n");
  });
  return cases;
}

// Each shell needs its own script, because they name and index the words of the line differently.
// The words after -- are completed as a separate command line.
constexpr char kBash[] = R"(# Completion of PROGRAM for bash, made by `PROGRAM completion bash`.
_PROGRAM_find() {
    found=''
    case $1 in
CASES    esac
}
_PROGRAM() {
  local command=PROGRAM found i
  for ((i = 1; i < COMP_CWORD; i++)); do
    if [[ ${COMP_WORDS[i]} == -- ]]; then
      if declare -F _command_offset >/dev/null; then _command_offset $((i + 1)); fi
      return
    fi
    _PROGRAM_find "$command ${COMP_WORDS[i]}"
    if [[ -n $found ]]; then command+=" ${COMP_WORDS[i]}"; fi
  done
  _PROGRAM_find "$command"
  COMPREPLY=($(compgen -W "$found" -- "${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _PROGRAM PROGRAM
)";
constexpr char kZsh[] = R"(#compdef PROGRAM
# Completion of PROGRAM for zsh, made by `PROGRAM completion zsh`.
_PROGRAM_find() {
    found=''
    case $1 in
CASES    esac
}
_PROGRAM() {
  local command=PROGRAM found i
  for ((i = 2; i < CURRENT; i++)); do
    if [[ ${words[i]} == -- ]]; then
      shift $i words
      ((CURRENT -= i))
      _normal
      return
    fi
    _PROGRAM_find "$command ${words[i]}"
    if [[ -n $found ]]; then command+=" ${words[i]}"; fi
  done
  _PROGRAM_find "$command"
  compadd -- ${=found} || _files
}
if [[ $funcstack[1] == _PROGRAM ]]; then _PROGRAM "$@"; else compdef _PROGRAM PROGRAM; fi
)";

std::string Script(absl::string_view frame, const CLI::App& app) {
  return absl::StrReplaceAll(frame, {{"PROGRAM", app.get_name()}, {"CASES", Cases(app)}});
}

}  // namespace

std::unique_ptr<CLI::App> NewProgram(const std::string& name, const std::string& about) {
  auto app = std::make_unique<CLI::App>(about, name);
  app->formatter(std::make_shared<ShortHelp>());
  app->set_help_flag("-h,--help", "print this help and exit");
  return app;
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

std::string FullHelp(const CLI::App& app) {
  std::vector<std::string> pages;
  ForEachCommand(app, app.get_name(), [&](const CLI::App& command, const std::string& path) {
    const size_t parent = path.rfind(' ');
    pages.push_back(command.help(parent == std::string::npos ? "" : path.substr(0, parent)));
  });
  return absl::StrJoin(pages, "\n\n");
}

std::string BashCompletion(const CLI::App& app) {
  return Script(kBash, app);
}

std::string ZshCompletion(const CLI::App& app) {
  return Script(kZsh, app);
}

}  // namespace lockd::cli
