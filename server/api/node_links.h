// NodeLinks carries frames between the API thread and the node, which runs on the event loop.
//
// Each link is one client connection of the node. Sessions are attached to connections, so a
// command on one link can never run under an epoch that was raised on another.
//
// Both directions pass frames in batches, so that a thread is woken once for many. Neither needs a
// limit of its own, because a link has only a few requests in flight.
//
// At a follower, each link that needs the leader takes one of the leader's client connections. At
// most `relays_max` links may do so, and the last eighth is reserved for renewals and releases.
//
// Threading: API thread only, except where noted.
#ifndef LOCKD_SERVER_API_NODE_LINKS_H_
#define LOCKD_SERVER_API_NODE_LINKS_H_

#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "protocol/base/mutex.h"
#include "server/api/exchange.h"
#include "server/net/inner_client.h"
#include "server/node/credentials.h"

namespace lockd::api {

class NodeLinks {
 public:
  using Id = uint64_t;  // never zero
  // Receives whole frames. If `is_closed` is set, the node has closed the link. Must not change
  // this object.
  using OnFrames = std::function<void(const std::string& frames, bool is_closed)>;

  // All pointers must stay valid while `here` or `loop` runs. `here` belongs to the API thread.
  // Call this on the loop.
  NodeLinks(boost::asio::io_context* here, boost::asio::io_context* loop, net::InnerClient* client,
            std::function<size_t()> relays_max, std::function<ClusterInfo()> cluster_info);

  // Is at least as recent as the frames that have been delivered.
  [[nodiscard]] const ClusterInfo& cluster() const { return cluster_; }

  // An urgent input overtakes the ordinary inputs of other links.
  [[nodiscard]] Id Open(node::Credentials credentials, OnFrames on_frames, bool is_urgent);
  void Send(Id link, NodeRequest request, bool is_urgent);
  void Close(Id link);

 private:
  struct Input {
    enum class Kind : uint8_t { kOpen, kSend, kClose };
    Kind kind = Kind::kSend;
    Id link = 0;
    std::unique_ptr<node::Credentials> credentials{};
    NodeRequest request{};
  };
  struct Output {
    Id link = 0;
    std::string frames{};
    bool is_closed = false;
  };

  void Push(Input input, bool is_urgent);
  void Deliver(const std::vector<Output>& outputs);

  // These run on the loop.
  void FeedInputs();
  void Feed(Input& input);
  // Returns false, and replies with an error, if the request needs a relay and there is no room.
  [[nodiscard]] bool ReserveRelay(Id link, const FrameHeader& request);
  void OnOutput(Id link, const node::ClientOutput& output);

  boost::asio::io_context* const here_;
  boost::asio::io_context* const loop_;
  net::InnerClient* const client_;
  const std::function<size_t()> relays_max_;

  // API thread only.
  ClusterInfo cluster_;
  Id last_link_ = 0;
  absl::flat_hash_map<Id, OnFrames> receivers_;

  // Loop only.
  absl::flat_hash_map<Id, node::ConnectionId> connections_;
  absl::flat_hash_set<Id> relayed_;
  std::vector<Output> outputs_;  // of the current batch

  Mutex mutex_;
  std::deque<Input> inputs_ ABSL_GUARDED_BY(mutex_);
  std::deque<Input> urgent_inputs_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<Id, size_t> queued_ ABSL_GUARDED_BY(mutex_);  // counts `inputs_` by link
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_NODE_LINKS_H_
