#include "tools/cli/help.h"

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "server/config/help_text.h"
#include "tools/cli/usage_errors.h"

namespace lockd::cli {
namespace {

// Calls `take(app, path)` for the program ("lockctl") and each command ("lockctl member add").
void ForEachCommand(const CLI::App& app, const std::string& path,
                    const std::function<void(const CLI::App&, const std::string&)>& take) {
  take(app, path);
  for (const CLI::App* command : app.get_subcommands({})) {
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
  UseHelpLayout(*app);
  app->set_help_flag("-h,--help", "print this help and exit");
  return app;
}

std::string FullHelp(const CLI::App& app) {
  const auto paragraphs_of = [](const std::string& help) -> std::vector<std::string> {
    return absl::StrSplit(absl::StripTrailingAsciiWhitespace(help), "\n\n");
  };
  const std::vector<std::string> common = paragraphs_of(app.help());
  std::vector<std::string> text = common;
  text.emplace_back("The commands below also take the connection and TLS options above.");
  ForEachCommand(app, app.get_name(), [&](const CLI::App& command, const std::string& path) {
    if (&command == &app) return;
    text.push_back("# " + path);
    for (std::string& paragraph : paragraphs_of(command.help(path.substr(0, path.rfind(' '))))) {
      if (!absl::c_linear_search(common, paragraph)) text.push_back(std::move(paragraph));
    }
  });
  return absl::StrJoin(text, "\n\n") + "\n";
}

std::string BashCompletion(const CLI::App& app) {
  return Script(kBash, app);
}

std::string ZshCompletion(const CLI::App& app) {
  return Script(kZsh, app);
}

}  // namespace lockd::cli
