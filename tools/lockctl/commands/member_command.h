// lockctl member add, remove, promote, update, list.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_MEMBER_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_MEMBER_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/view/records.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct MemberCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::optional<MemberAction> action;  // nothing: list
  uint64_t node_id = 0;                // 0: of a new member, the next free one
  std::string peer_address;            // of a new member, or of one that was moved
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_MEMBER_COMMAND_H_
