// PolicyOverride: decides what a node that was started with --policy-override offers to the leader.
//
// The leader does not reply. The node sees the progress in its own state, and repeats an offer
// until the state shows it. A large policy is offered chunk by chunk, with the file's hash as
// upload id.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_OVERRIDE_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_OVERRIDE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"

namespace lockd::node {

class PolicyOverride {
 public:
  // `context` must outlive this object.
  explicit PolicyOverride(NodeContext& context);

  // Returns true until the state shows that the file has been used.
  [[nodiscard]] bool is_pending() const { return is_pending_; }
  // Returns the message to send to the leader now, if one is due. Requires is_pending().
  [[nodiscard]] std::optional<pb::PolicyOverride> NextOffer(LocalTime now);

 private:
  void Finish();
  // Returns the number of this file's chunks that are staged, and reschedules the next offer.
  size_t FollowUpload(LocalTime now);

  NodeContext& context_;
  bool is_pending_;
  bool has_tried_ = false;
  std::vector<Policy> chunks_;               // empty if the policy needs none
  std::pair<uint64_t, size_t> last_seen_{};  // the id and the chunk count of the staged upload
  LocalTime offer_at_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_OVERRIDE_H_
