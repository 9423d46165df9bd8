// ClientAddresses tracks whether the members' advertised client addresses accept connections.
//
// A node cannot test its own address, because firewalls and loopback treat local connections
// differently. Each node's driver therefore probes the other members (server/net/address_probes.h),
// and hellos carry each result to the member concerned.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_CLIENT_ADDRESSES_H_
#define LOCKD_SERVER_NODE_HEALTH_CLIENT_ADDRESSES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/node/types.h"

namespace lockd::node {

class ClientAddresses {
 public:
  // All arguments must outlive this object.
  ClientAddresses(const NodeOptions& options, const Formation& formation,
                  const PeerLinks& peer_links)
      : options_(options), formation_(formation), peer_links_(peer_links) {}

  // -- For the driver --
  // Returns the members to which this node has dialled a link. Such a link always carries data, so it
  // breaks soon if the member is silent.
  [[nodiscard]] std::vector<ProbeTarget> Targets() const;
  // Takes the result of one dial, which has the timeout of a silent link. `error` is empty if the
  // address works.
  void OnProbed(NodeId member, std::string error);
  // Reports that the queue of this node's client port may overflow. Clients can cause that, so this
  // node does not count as hidden for a while.
  void OnOverload(LocalTime now) { overloaded_at_ = now; }

  // Call several times a second.
  void Update(LocalTime now);
  // Returns whether this node reaches the client address of `member`, or nullopt if it is unknown.
  [[nodiscard]] std::optional<bool> Reaches(NodeId member) const;
  // Returns true if some other node is known to reach the client address of `member`.
  [[nodiscard]] bool IsKnownToBeReachable(NodeId member) const;
  // What the peers have found out about this node's client address. Until one of them has a
  // result, the node is neither reachable nor hidden.
  [[nodiscard]] bool is_reachable() const { return !reached_by_.empty(); }
  [[nodiscard]] bool is_hidden() const { return is_hidden_; }
  // Returns the message of the problem `address_unreachable`, or an empty string.
  [[nodiscard]] std::string Problem() const;

 private:
  // Fewer failures in a row may be packet loss. If the whole member is down or cut off, its links
  // break before this many, so it gets no verdict.
  static constexpr int kFailuresMax = 3;
  static constexpr int64_t kOverloadMs = 10'000;

  struct Result {
    std::optional<bool> works;
    int failures = 0;  // in a row, up to kFailuresMax + 1
    std::string error;
  };

  const NodeOptions& options_;
  const Formation& formation_;
  const PeerLinks& peer_links_;
  std::map<NodeId, Result> results_;
  bool is_hidden_ = false;
  std::optional<LocalTime> overloaded_at_;
  // The peers whose last probe reached this node. Only a failure of one of them shows that the address has
  // stopped working, because any other peer may itself be behind a firewall.
  std::set<NodeId> reached_by_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_CLIENT_ADDRESSES_H_
