// ClusterIdProbe asks every endpoint for its cluster id. A client with several endpoints does this
// before it first uses the cluster, and again after it has failed to reach it (known_cluster.h).
//
// A node that was first started without --peers bootstraps a cluster of its own, which grants the
// same locks as the cluster of the other nodes. If the endpoints belong to several clusters, the
// client's calls therefore fail.
//
// Silent endpoints delay the client only briefly. After the first reply, the others have
// kStragglerTimeout left, or half the time that the first reply took, whichever is longer. The wait
// for the first reply is based on the client's last handshake. If there has been none, it allows
// for a round trip of 500 ms.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_CALLS_CLUSTER_ID_PROBE_H_
#define LOCKD_CLIENT_CALLS_CLUSTER_ID_PROBE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <lockd/boot_clock.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/net/boot_timer.h"
#include "client/net/loop.h"
#include "client/session/link/timers.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"

namespace lockd::client {

// The content of an endpoint's hello. `cluster_id` is zero if its cluster has not formed yet.
struct ProbeReply {
  std::string endpoint;
  NodeId node_id;
  ClusterId cluster_id;
  bool is_leader = false;
};

// Returns FailedPrecondition, with the endpoints of each cluster, if there are several clusters.
[[nodiscard]] absl::Status CheckOneCluster(const std::vector<ProbeReply>& answers);

class ClusterIdProbe final : public std::enable_shared_from_this<ClusterIdProbe> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  static constexpr std::chrono::milliseconds kStragglerTimeout{kStragglerTimeoutMs};
  // The limits from the start of the probe to the first accepted connection, and to the first
  // hello.
  static constexpr std::chrono::milliseconds kConnectTimeout{750};
  static constexpr std::chrono::milliseconds kHelloTimeout{1'750};

  explicit ClusterIdProbe(const Loop& loop);
  ~ClusterIdProbe();
  ClusterIdProbe(const ClusterIdProbe&) = delete;
  ClusterIdProbe& operator=(const ClusterIdProbe&) = delete;

  // Starts the probe, which keeps itself alive until it ends. Unless it finds several clusters, it
  // records the result in loop.cluster, and keeps the connection to the first endpoint. A session that
  // has waited for the probe may take the other connections as its spares.
  void Start(const std::vector<std::string>& endpoints, const Greeting& greeting);
  [[nodiscard]] bool is_over() const { return is_over_; }
  // Calls `done` when the probe ends. Requires !is_over().
  void Await(Done done) { waiting_.push_back(std::move(done)); }

 private:
  class Visit;  // the connection to one endpoint

  void OnConnected();
  void OnReply(const ProbeReply& answer);
  void OnVisited();
  void FinishAfter(BootClock::duration timeout);
  void Finish();

  const Loop loop_;
  const BootClock::time_point started_at_ = BootClock::now();
  BootTimer timer_;
  std::vector<std::string> endpoints_;
  std::vector<std::unique_ptr<Visit>> visits_;
  size_t pending_ = 0;
  bool is_over_ = false;
  std::vector<ProbeReply> answers_;
  std::vector<Done> waiting_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_CLUSTER_ID_PROBE_H_
