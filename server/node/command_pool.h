// CommandPool: copies of the commands that a leader proposes, so that it need not decode its own
// entries.
//
// Only plain acquires and releases are copied: they are frequent and small, and decode to exactly
// what they are. A copy that is given back keeps its memory for the next one.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_COMMAND_POOL_H_
#define LOCKD_SERVER_NODE_COMMAND_POOL_H_

#include <cstddef>
#include <memory>

#include "server/state/command.h"
#include "server/state/types.h"

namespace lockd::node {

class CommandPool {
 public:
  static constexpr size_t kAcknowledgedMax = 8;  // in a command that is copied
  static constexpr size_t kSparesMax = 2'048;    // of each kind

  // Null: it is not plain.
  [[nodiscard]] std::unique_ptr<state::Command> Copy(const state::Command& command);
  void GiveBack(state::KnownCommands commands);

  [[nodiscard]] size_t spares() const { return acquires_.size() + releases_.size(); }

 private:
  state::KnownCommands acquires_;
  state::KnownCommands releases_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_COMMAND_POOL_H_
