// SettingChanges: serializes operators' changes to the cluster settings.
//
// A request names only some settings, but the command in the log contains all of them. So a request
// is merged with the current settings only after the previous change has been applied. Otherwise
// one change could undo another.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_SETTING_CHANGES_H_
#define LOCKD_SERVER_NODE_REPLICATION_SETTING_CHANGES_H_

#include <cstddef>
#include <deque>
#include <optional>

#include "absl/status/statusor.h"
#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/state/types.h"

namespace lockd::node {

class SettingChanges {
 public:
  // The maximum number of queued requests.
  static constexpr size_t kWaitingMax = 64;

  // Both arguments must outlive this object.
  SettingChanges(NodeContext& context, ClientLinks& links) : context_(context), links_(links) {}

  void On(const RequestRef& request, const pb::ChangeSettingsRequest& wire);

  // Next() returns the command that a serving leader should propose, and the request that waits for
  // its result. It returns nullopt if no valid request is queued, or if the previous change is not
  // applied yet. It refuses invalid requests on the way. After proposing the command, pass its
  // index to OnProposed().
  struct Change {
    state::SetSettings command;
    RequestRef request;
  };
  [[nodiscard]] std::optional<Change> Next();
  [[nodiscard]] bool empty() const { return waiting_.empty(); }
  void OnProposed(raft::Index index) { proposed_ = index; }

  // Fails the queued requests. Call when this node stops being the leader.
  void FailAll();

 private:
  struct Waiting {
    RequestRef request;
    pb::ChangeSettingsRequest wire;
  };

  // Merges the request with the current settings. Returns InvalidArgument if the request names no
  // setting, an unknown one or the same one twice, or if the result is invalid.
  [[nodiscard]] absl::StatusOr<state::SetSettings> CommandOf(
      const pb::ChangeSettingsRequest& wire) const;

  NodeContext& context_;
  ClientLinks& links_;
  std::deque<Waiting> waiting_;
  raft::Index proposed_;  // the log index of the last change that this leader proposed
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_SETTING_CHANGES_H_
