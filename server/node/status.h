// What operators ask a node: its status. Answered from this node alone, whatever its role.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_STATUS_H_
#define LOCKD_SERVER_NODE_STATUS_H_

#include <optional>
#include <string>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/lock_tally.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/replication/feature_levels.h"

namespace lockd::node {

// As this node has applied them, with the client addresses that they announce now.
void FillMembers(const NodeContext& context,
                 google::protobuf::RepeatedPtrField<pb::MemberRecord>* members);

class StatusRequests {
 public:
  // All must outlive this.
  StatusRequests(const NodeContext& context, ClientLinks& links,
                 const FeatureLevels& feature_levels, const LockTally& tally,
                 const HealthMonitor& health)
      : context_(context),
        links_(links),
        feature_levels_(feature_levels),
        tally_(tally),
        health_(health) {}

  void On(const RequestRef& request, const pb::StatusRequest& wire);

 private:
  const NodeContext& context_;
  ClientLinks& links_;
  const FeatureLevels& feature_levels_;
  const LockTally& tally_;
  const HealthMonitor& health_;
  // The digest of the state after the entry `digest_index_`.
  std::string digest_;
  std::optional<raft::Index> digest_index_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_STATUS_H_
