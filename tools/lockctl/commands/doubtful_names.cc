#include "tools/lockctl/commands/doubtful_names.h"

#include <sys/stat.h>

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/printed_command.h"
#include "protocol/base/text.h"
#include "tools/lockctl/commands/shell_line.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

bool LooksLikeValue(const std::string& word) {
  double number = 0;
  return absl::SimpleAtod(word, &number) || ParseDurationMs(word).ok();
}

bool LooksLikeProgram(const std::string& word) {
  if (word.find('/') == std::string::npos) return IsProgram(word);
  // The paths of data files and folders are common lock names.
  struct stat file {};
  return stat(word.c_str(), &file) == 0 && S_ISREG(file.st_mode) && (file.st_mode & S_IXUSR) != 0;
}

void WarnOfName(const std::string& name, const char* advice) {
  PrintMessage(absl::StrCat("warning: \"", EscapeName(name), "\" is taken as a lock name; ", advice,
                            ". If it is a lock, give it with --also MODE:NAME"));
}

}  // namespace

void WarnOfDoubtfulName(const std::vector<std::string>& names, bool runs_program) {
  if (std::ranges::all_of(names, LooksLikeValue)) return;
  for (size_t i = 0; i < names.size(); ++i) {
    if (LooksLikeValue(names[i])) {
      WarnOfName(names[i], "--try and -n take no value, and --wait limits the wait");
      return;
    }
    if (runs_program && i > 0 && LooksLikeProgram(names[i])) {
      WarnOfName(names[i], "to run that program, write -- before it");
      return;
    }
  }
}

void WarnOfPattern(const Arguments& arguments, const std::string& name) {
  const size_t wildcard = name.find_first_of("*?");
  if (arguments.json || wildcard == std::string::npos) return;
  std::vector<std::string> list = {"lockctl", "list"};
  if (wildcard > 0) list.push_back(EscapeName(name.substr(0, wildcard)));
  PrintMessage(absl::StrCat("warning: \"", EscapeName(name),
                            "\" is taken literally, not as a pattern; to find locks, run ",
                            ForShell(list)));
}

void ExplainEmptyList(const Arguments& arguments, const std::string& prefix) {
  if (arguments.json || prefix.empty()) return;
  PrintMessage(absl::StrCat("nothing was found for the prefix \"", EscapeName(prefix), "\""));
}

}  // namespace lockd::lockctl
