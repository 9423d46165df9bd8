#include "tools/cli/help.h"

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <sstream>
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
  ShortHelp() { column_width(kFlagColumns); }

  std::string make_description(const CLI::App* app) const override {
    return Wrap(app->get_description(), kHelpColumns) + "\n\n";
  }
  std::string make_footer(const CLI::App* app) const override {
    return Wrap(app->get_footer(), kHelpColumns) + "\n";
  }
  std::string make_option_desc(const CLI::Option* option) const override {
    return Wrap(option->get_description(), kHelpColumns - kFlagColumns);
  }
  std::string make_subcommand(const CLI::App* command) const override {
    std::stringstream out;
    CLI::detail::format_help(out, command->get_display_name(true),
                             Wrap(command->get_description(), kHelpColumns - kFlagColumns),
                             kFlagColumns);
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

// A shell's case for each command, which sets `found` to what can follow it.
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

// Both shells count words differently, and name them differently. What follows -- is a command line
// of its own.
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
  return app;
}

std::string Wrap(absl::string_view text, size_t columns) {
  std::string wrapped;
  size_t column = 0;       // in the last line
  bool continues = false;  // the last line is of a paragraph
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
