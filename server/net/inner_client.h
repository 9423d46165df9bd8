// InnerClient is an in-process client of the node. It sends the same requests as a network client,
// so the node needs only one code path for replies and access checks.
//
// It uses no socket: it passes requests to the node and takes replies from the node's actions. Each
// connection has the credentials of the requester. Ask uses one for a single request, and Connect
// opens one that lasts.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_INNER_CLIENT_H_
#define LOCKD_SERVER_NET_INNER_CLIENT_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "server/node/node.h"

namespace lockd::net {

class InnerClient {
 public:
  [[nodiscard]] static bool Owns(node::ConnectionId connection) { return connection >= kFirst; }

  // Receives the payload of the reply, or an error: Unavailable if the node cannot serve the
  // request now, InvalidArgument if the request is invalid, PermissionDenied if the policy forbids
  // it, ResourceExhausted if it exceeds a limit.
  using OnReply = std::function<void(absl::StatusOr<std::string>)>;

  // `node` must outlive this object. `on_input` notifies the runner that the node has pending work.
  InnerClient(node::Node* node, std::function<void()> on_input)
      : node_(node), on_input_(std::move(on_input)) {}

  // Sends `request`, the payload of a frame with `opcode`. Calls `on_reply` once, in a later loop
  // iteration, unless the process exits first.
  void Ask(node::Credentials asker, Opcode opcode, absl::string_view request, OnReply on_reply);

  // Receives whole frames. After an output with `close`, the connection no longer exists. It must
  // not call this object.
  using OnOutput = std::function<void(const node::ClientOutput&)>;
  // Opens a connection whose hello asks for `features`. Like a socket, it counts for quotas.
  [[nodiscard]] node::ConnectionId Connect(node::Credentials credentials, uint64_t features,
                                           OnOutput on_output);
  void Send(node::ConnectionId connection, const FrameView& frame);
  void Close(node::ConnectionId connection);

  // Delivers the node's output for a connection for which Owns returns true.
  void Carry(const node::ClientOutput& output);
  // The runner calls this after a series of outputs. If one of them went to an OnOutput, it calls
  // `on_batch_end`, which can then wake another thread once for all of them.
  void EndBatch() {
    if (std::exchange(has_batch_, false) && on_batch_end_) on_batch_end_();
  }
  void set_on_batch_end(std::function<void()> on_batch_end) {
    on_batch_end_ = std::move(on_batch_end);
  }

 private:
  // Socket connections are numbered from 1, so they never reach this range.
  static constexpr node::ConnectionId kFirst{uint64_t{1} << 63};

  node::ConnectionId Greet(node::Credentials credentials, uint64_t features);

  node::Node* const node_;
  const std::function<void()> on_input_;
  node::ConnectionId next_ = kFirst;
  absl::btree_map<node::ConnectionId, OnReply> waiting_;
  absl::btree_map<node::ConnectionId, OnOutput> lasting_;
  std::function<void()> on_batch_end_;
  bool has_batch_ = false;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_INNER_CLIENT_H_
