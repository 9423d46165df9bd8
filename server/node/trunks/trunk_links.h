// TrunkLinks: keeps a trunk to each other node, and accepts theirs.
//
// A trunk depends on a peer link for its trust. It is dialled at the other end of a working link, so
// it needs no name server, and accepted only from the process whose hello that link has checked. It
// then outlives the link, but ends if the peer is removed, or appears at another address.
//
//   resting ─► due ─► dialling ─► greeting ─► up        Each failure leads back to resting.
//
// Channels may be opened in every state, so a crowd that arrives during a dial shares its handshake.
//
// The kernel ends a trunk whose packets are lost. A trunk can also stall while its packets are
// acknowledged, for example in a proxy, so the dialer pings a quiet trunk that has channels. It counts
// checks instead of time, because a pause of this process says nothing about the trunk. Only the leader's
// trunk is checked. A frozen leader is given up sooner, so its trunks survive.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TRUNKS_TRUNK_LINKS_H_
#define LOCKD_SERVER_NODE_TRUNKS_TRUNK_LINKS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/metrics.h"
#include "server/node/context.h"
#include "server/node/peers/dial_policy.h"
#include "server/node/peers/peers.h"
#include "server/node/trunks/multiplexer.h"
#include "server/node/types.h"

namespace lockd::node {

struct Trunk {
  enum class State : uint8_t { kResting, kDue, kDialling, kGreeting, kUp };

  NodeId peer;
  Multiplexer::End end;
  Multiplexer multiplexer;
  State state = State::kResting;
  PeerLinkId link{};  // from kGreeting on
  LinkSecurity security = LinkSecurity::kPlain;
  Incarnation incarnation{};  // of the peer, from kDialling on
  std::string address{};      // likewise
  int quiet_checks = 0;
  std::string error{};  // why it ended last

  [[nodiscard]] bool is_dialed() const { return end == Multiplexer::End::kDialer; }
};

class TrunkLinks {
 public:
  // `on_end` must end the trunk's channels. The other arguments must outlive this object.
  TrunkLinks(NodeContext& context, Peers& peers, std::function<void(const Trunk&)> on_end)
      : context_(context), peers_(peers), on_end_(std::move(on_end)) {}

  // Returns the trunk on this link, or null.
  [[nodiscard]] Trunk* Find(PeerLinkId link) const {
    const auto found = by_link_.find(link);
    return found == by_link_.end() ? nullptr : found->second;
  }
  // Returns the trunk that has or will soon have a connection to `peer`, or null.
  [[nodiscard]] Trunk* TrunkTo(NodeId peer);

  void OnDialed(NodeId peer, PeerLinkId link);
  void OnDialFailed(NodeId peer, std::string error);
  // Makes a trunk of a link that starts with a trunk-hello, or refuses it.
  void Accept(PeerLinkId link, LinkSecurity security, const FrameView& hello);
  // Returns true if the frame is a batch for the trunk's multiplexer. Otherwise it has been handled.
  [[nodiscard]] bool OnFrame(Trunk& trunk, const FrameView& frame);
  // Closes the connection, if there is one, and ends the channels.
  void End(Trunk& trunk, std::string error);
  // Call when a peer link has delivered a hello.
  void OnPeerHello() { review_at_ = context_.now; }

  // Dials, and ends the trunks that have stalled or lost their peer. Returns false if nothing was due.
  [[nodiscard]] bool Housekeep();
  // The checks need no wakeup of their own, because heartbeats are more frequent.
  [[nodiscard]] LocalTime NextWakeup() const { return trunks_.empty() ? kNeverLocal : review_at_; }
  // Appends what the multiplexers may send.
  void Flush(std::vector<PeerOutput>* outputs);

  // Describes why this follower has had no trunk to its leader for a while, or is empty.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  void FillMetrics(MetricValues* metrics) const;

 private:
  [[nodiscard]] Trunk& TrunkOf(NodeId peer, Multiplexer::End end);
  // Returns true if `peer` is a node of this cluster that accepts trunks, and has a link.
  [[nodiscard]] bool CanDial(NodeId peer) const;
  [[nodiscard]] bool IsTrusted(NodeId peer, Incarnation incarnation,
                               absl::string_view address) const;
  // Returns why the frame is not the hello of a trusted peer, or "". Sets `peer` to the sender.
  [[nodiscard]] std::string CheckHello(const FrameView& frame, NodeId* peer) const;
  void BindToPeer(Trunk& trunk);
  void Connect(Trunk& trunk, PeerLinkId link, Trunk::State state);
  void Review();
  void CheckForStalls();
  void CheckLeader();

  NodeContext& context_;
  Peers& peers_;
  const std::function<void(const Trunk&)> on_end_;
  DialPolicy dial_policy_{context_.options.seed};
  std::map<std::pair<NodeId, Multiplexer::End>, Trunk> trunks_;
  absl::flat_hash_map<PeerLinkId, Trunk*> by_link_;
  LocalTime review_at_;
  LocalTime check_at_;
  int checks_without_trunk_ = 0;  // to the leader
  std::string problem_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TRUNKS_TRUNK_LINKS_H_
