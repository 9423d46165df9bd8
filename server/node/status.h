// What operators ask a node: its status. Answered from this node alone, whatever its role.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_STATUS_H_
#define LOCKD_SERVER_NODE_STATUS_H_

#include <optional>
#include <string>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/clients.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/feature_levels.h"
#include "server/node/snapshots/snapshot_files.h"
#include "server/node/trunks/trunk_links.h"

namespace lockd::node {

class StatusRequests {
 public:
  // All must outlive this.
  StatusRequests(const NodeContext& context, const Peers& peers, const Health& health,
                 Clients& clients, const SnapshotFiles& files, const FeatureLevels& feature_levels,
                 const TrunkLinks& trunks)
      : context_(context),
        peers_(peers),
        health_(health),
        clients_(clients),
        files_(files),
        feature_levels_(feature_levels),
        trunks_(trunks) {}

  void On(const RequestRef& request, const pb::StatusRequest& wire);

 private:
  const NodeContext& context_;
  const Peers& peers_;
  const Health& health_;
  Clients& clients_;
  const SnapshotFiles& files_;
  const FeatureLevels& feature_levels_;
  const TrunkLinks& trunks_;
  // The digest of the state after the entry `digest_index_`.
  std::string digest_;
  std::optional<raft::Index> digest_index_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_STATUS_H_
