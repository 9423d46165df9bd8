// Finds words that became lock names, but were probably meant as a command, a flag's value or a
// pattern.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_DOUBTFUL_NAMES_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_DOUBTFUL_NAMES_H_

#include <string>
#include <vector>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

// Prints a warning for the first doubtful word among the NAME arguments.
void WarnOfDoubtfulName(const std::vector<std::string>& names, bool runs_program);

// Prints a warning if a name or prefix looks like a pattern, except with --json.
void WarnOfPattern(const Arguments& arguments, const std::string& name);

// Says on stderr for which prefix a list is empty, except with --json. It is not on stdout, because
// scripts search that for the prefix.
void ExplainEmptyList(const Arguments& arguments, const std::string& prefix);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_DOUBTFUL_NAMES_H_
