// NodeHello is the content of a ServerHello.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_NODE_HELLO_H_
#define LOCKD_CLIENT_SESSION_LINK_NODE_HELLO_H_

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/ids.h"
#include "protocol/frame.h"

namespace lockd::client {

struct NodeHello {
  uint32_t version = 0;
  bool has_feature_level = false;  // Every supported node reports one, even before it has a state.
  ClusterId cluster_id{};          // zero if the cluster has not formed yet
  NodeId node{};
  NodeId leader{};               // zero if the node knows none
  std::string leader_address{};  // empty unless another node leads
  bool offers_relay = false;
  bool offers_poll = false;
  bool is_spare = false;     // The node counts the connection apart until its next request.
  bool is_repeated = false;  // not the first hello on its connection
  uint32_t requests_in_flight_max = 0;
  uint64_t open_index = 0;  // zero unless an open may carry an acquire
  std::string principal{};  // empty if the node knows none for these credentials

  [[nodiscard]] bool leads() const { return leader == node; }
};

// Returns nullopt if the frame is not the hello of a lockd node.
[[nodiscard]] std::optional<NodeHello> ParseHello(const FrameView& frame);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_NODE_HELLO_H_
