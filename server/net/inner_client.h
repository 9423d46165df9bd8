// InnerClient: a client of the node within its own process. It asks what clients ask, by the same
// requests, so that the node has one way to answer, and one to refuse.
//
// There is no socket: requests go into the node, replies come out of its actions. Each question has
// a connection of its own, with the credentials of whoever wants to know.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_INNER_CLIENT_H_
#define LOCKD_SERVER_NET_INNER_CLIENT_H_

#include <cstdint>
#include <functional>
#include <string>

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

  // The payload of the reply. Unavailable: why the node does not answer that now; InvalidArgument:
  // what is wrong with the request; PermissionDenied: by the policy.
  using OnReply = std::function<void(absl::StatusOr<std::string>)>;

  // `node` outlives this. `on_input` tells the runner that the node has something to say.
  InnerClient(node::Node* node, std::function<void()> on_input)
      : node_(node), on_input_(std::move(on_input)) {}

  // `request`: the payload of a frame with this opcode. `on_reply` is called once, from a later
  // turn; not at all when the process ends before.
  void Ask(node::Credentials asker, Opcode opcode, absl::string_view request, OnReply on_reply);
  // What the node has for a connection that this owns.
  void Carry(const node::ClientOutput& output);

 private:
  // Sockets count up from 1.
  static constexpr node::ConnectionId kFirst{uint64_t{1} << 63};

  node::Node* const node_;
  const std::function<void()> on_input_;
  node::ConnectionId next_ = kFirst;
  absl::btree_map<node::ConnectionId, OnReply> waiting_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_INNER_CLIENT_H_
