// KnownCluster keeps a client with several endpoints in one cluster.
//
// The first probe (calls/cluster_id_probe.h) or the first reply selects the cluster. After a call
// has failed to reach it, the client probes again, because a restore from a backup creates a new
// cluster id. The client moves to the new cluster only if that has evidently replaced the old one:
// either all endpoints report the new id, or a majority does and one of that majority used to
// report the old id. A majority that was down until now is not enough, because its cluster may run
// beside the old one.
//
// A client with one endpoint never probes. Its id stays zero, and each call uses the cluster that
// it finds.
//
// In both cases, a client with a live session opens further ones only in that session's cluster.
// Otherwise it could hold one name in two clusters.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_NET_KNOWN_CLUSTER_H_
#define LOCKD_CLIENT_NET_KNOWN_CLUSTER_H_

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <lockd/boot_clock.h>
#include "protocol/base/ids.h"

namespace lockd::client {

class KnownCluster {
 public:
  // Returns zero if no cluster has been selected.
  [[nodiscard]] ClusterId id() const { return id_; }
  // Returns true once any node has served this client. From then on, a TLS error may be a passing
  // state of a renewal, so calls retry until their timeout.
  [[nodiscard]] bool was_reached() const { return was_reached_; }
  [[nodiscard]] bool needs_probe() const { return id_.is_zero() || is_in_doubt_; }

  // Records a probe of `endpoints`, of which `members` have reported the cluster `found`.
  void OnProbe(const std::vector<std::string>& endpoints, const std::vector<std::string>& members,
               ClusterId found) {
    is_in_doubt_ = false;
    for (const std::string& endpoint : endpoints) last_seen_.try_emplace(endpoint);
    const bool was_member = std::any_of(members.begin(), members.end(),
                                        [this](const auto& one) { return last_seen_[one] == id_; });
    const bool is_majority = 2 * members.size() > endpoints.size();
    if (members.size() == endpoints.size() || (is_majority && was_member)) id_ = found;
    for (const std::string& member : members) OnReply(member, found);
  }
  // Records that the node at `address` belongs to the cluster `found`.
  void OnReply(const std::string& address, ClusterId found) {
    was_reached_ = true;
    if (last_seen_.empty()) return;
    if (id_.is_zero()) id_ = found;
    const auto endpoint = last_seen_.find(address);
    if (found == id_ && endpoint != last_seen_.end()) endpoint->second = found;
  }
  void OnUnreachable() {
    is_in_doubt_ = true;
    first_endpoint_.clear();
  }

  // Returns zero if a new session may open in any cluster.
  [[nodiscard]] ClusterId IdForSession() const {
    const std::shared_ptr<const ClusterId> pinned = pin_.lock();
    return pinned != nullptr ? *pinned : id_;
  }
  // A session keeps the result for as long as it lives.
  [[nodiscard]] std::shared_ptr<const ClusterId> Pin(ClusterId of_session) {
    std::shared_ptr<const ClusterId> pinned = pin_.lock();
    if (pinned == nullptr) pin_ = pinned = std::make_shared<const ClusterId>(of_session);
    return pinned;
  }

  // The search for the leader starts at the endpoint through which it was last found, because any
  // other one may be silent. Empty if there is none.
  [[nodiscard]] const std::string& first_endpoint() const { return first_endpoint_; }
  void set_first_endpoint(const std::string& endpoint) { first_endpoint_ = endpoint; }

  // Returns the time from dial to hello, as last measured by a probe or a call without a session.
  // It is at least one round trip. Returns nullopt before the first measurement.
  [[nodiscard]] std::optional<BootClock::duration> handshake() const { return handshake_; }
  void set_handshake(BootClock::duration handshake) { handshake_ = handshake; }

 private:
  ClusterId id_;
  std::weak_ptr<const ClusterId> pin_;
  std::string first_endpoint_;
  bool was_reached_ = false;
  bool is_in_doubt_ = false;
  std::map<std::string, ClusterId> last_seen_;  // for each endpoint, the last id_ that it reported
  std::optional<BootClock::duration> handshake_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_KNOWN_CLUSTER_H_
