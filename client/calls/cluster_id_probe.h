// ClusterIdProbe: which cluster each endpoint belongs to, asked before a new client does anything
// else.
//
// A node that was first started without --peers founds a cluster of its own, and that one grants
// the same locks as the cluster of the others. A client whose endpoints belong to several clusters
// is refused, whatever it wants.
//
// Silent endpoints delay the client only briefly. After the first reply, the others have
// kStragglerTimeout left, or half the time of that reply if that is longer. The wait for the first
// reply allows for a round trip of 500 ms, unless the client has already measured its distance.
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
#include "protocol/base/ids.h"

namespace lockd::client {

// What an endpoint said in its hello. A node whose cluster has not formed belongs to none yet.
struct ProbeReply {
  std::string endpoint;
  NodeId node_id;
  ClusterId cluster_id;
};

// FailedPrecondition: they belong to several clusters. The message names who belongs to which.
[[nodiscard]] absl::Status CheckOneCluster(const std::vector<ProbeReply>& answers);

class ClusterIdProbe final : public std::enable_shared_from_this<ClusterIdProbe> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  static constexpr std::chrono::milliseconds kStragglerTimeout{200};
  // From the start to the first accepted connection, and to the first hello.
  static constexpr std::chrono::milliseconds kConnectTimeout{750};
  static constexpr std::chrono::milliseconds kHelloTimeout{1'750};

  explicit ClusterIdProbe(const Loop& loop);
  ~ClusterIdProbe();
  ClusterIdProbe(const ClusterIdProbe&) = delete;
  ClusterIdProbe& operator=(const ClusterIdProbe&) = delete;

  // Lives by itself until all is known. Then loop.cluster has the cluster's id.
  void Start(const std::vector<std::string>& endpoints, const std::string& client_name);
  [[nodiscard]] bool is_over() const { return is_over_; }
  // Calls `done` at the end. Not once it is over.
  void Await(Done done) { waiting_.push_back(std::move(done)); }

 private:
  class Visit;  // one endpoint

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
