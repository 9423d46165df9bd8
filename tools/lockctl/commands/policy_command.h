// lockctl policy get, set, check, remove, token: who may do what.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_POLICY_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_POLICY_COMMAND_H_

#include <cstdint>
#include <string>

#include "protocol/base/policy.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct PolicyCommand : Command {
  enum class Action : uint8_t { kGet, kSet, kCheck, kRemove, kToken };

  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  Action action = Action::kGet;
  std::string file;         // set, token; check: empty for the cluster's policy
  std::string principal;    // check, token
  Verb verb = Verb::kLock;  // check
  std::string name;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_POLICY_COMMAND_H_
