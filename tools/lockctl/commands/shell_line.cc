#include "tools/lockctl/commands/shell_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace lockd::lockctl {

bool IsProgram(const std::string& word) {
  if (word.find('/') != std::string::npos) return access(word.c_str(), F_OK) == 0;
  const char* const path = std::getenv("PATH");
  const std::vector<std::string> folders = absl::StrSplit(path == nullptr ? "" : path, ':');
  return std::any_of(folders.begin(), folders.end(), [&](const std::string& folder) {
    return access(absl::StrCat(folder.empty() ? "." : folder, "/", word).c_str(), F_OK) == 0;
  });
}

std::vector<std::string> ForProgramOrShell(std::vector<std::string> command) {
  const bool is_line = command.size() == 1 &&
                       command[0].find_first_of(" \t\n|&;<>()$`*?\"'") != std::string::npos &&
                       !IsProgram(command[0]);
  if (is_line) command.insert(command.begin(), {"/bin/sh", "-c"});
  return command;
}

std::vector<std::string> ForUserShell(const std::string& line) {
  const char* const shell = std::getenv("SHELL");
  return {shell == nullptr || *shell == '\0' ? "/bin/sh" : shell, "-c", line};
}

}  // namespace lockd::lockctl
