// lockctl get, explain, list, sessions, status: each asks, and prints to stdout.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_READ_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_READ_COMMAND_H_

#include <string>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct GetCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;
};

struct ExplainCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;
};

struct ListCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string prefix;
  bool must_be_complete = false;
};

struct SessionsCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string principal;  // If empty, all sessions are listed.
  bool must_be_complete = false;
};

struct StatusCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  bool check = false;  // say whether the cluster is healthy, as `lockctl health` does
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_READ_COMMAND_H_
