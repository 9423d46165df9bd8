#include "server/node/trunks/trunk_links.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"
#include "protocol/lock.pb.h"
#include "protocol/raft.pb.h"

namespace lockd::node {
namespace {

using State = Trunk::State;

// So many checks take as long as the silence after which a peer link is given up.
constexpr int kChecksPerTimeout = 4;

bool HasTrunks(const NodeOptions& options) {
  return (options.peer_features & kPeerFeatureTrunks) != 0;
}

}  // namespace

Trunk& TrunkLinks::TrunkOf(NodeId peer, Multiplexer::End end) {
  auto found = trunks_.find({peer, end});
  if (found != trunks_.end()) return found->second;
  Trunk trunk{.peer = peer, .end = end, .multiplexer{end, context_.options.output_bytes_max}};
  return trunks_.emplace(std::pair(peer, end), std::move(trunk)).first->second;
}

Trunk* TrunkLinks::TrunkTo(NodeId peer) {
  const auto found = trunks_.find({peer, Multiplexer::End::kDialer});
  if (found == trunks_.end()) return nullptr;
  return found->second.state == State::kUp || CanDial(peer) ? &found->second : nullptr;
}

// ---- Identity

bool TrunkLinks::CanDial(NodeId peer) const {
  const ClusterId cluster = peers_.formation().cluster_id();
  return (peers_.links().FeaturesOf(peer) & kPeerFeatureTrunks) != 0 && !cluster.is_zero() &&
         peers_.formation().ClaimOf(peer)->cluster_id == cluster;
}

bool TrunkLinks::IsTrusted(NodeId peer, Incarnation incarnation, absl::string_view address) const {
  if (!peers_.formation().ListensTo(peer)) return false;
  const PeerClaim& claim = *peers_.formation().ClaimOf(peer);
  return claim.incarnation == incarnation && claim.peer_address == address;
}

std::string TrunkLinks::CheckHello(const FrameView& frame, NodeId* peer) const {
  pb::PeerHello hello;
  if (frame.header.opcode != Opcode::kTrunkHello ||
      !hello.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())) ||
      hello.magic() != kPeerMagic) {
    return "a trunk must start with a trunk-hello";
  }
  *peer = NodeId{hello.node_id()};
  const NodeId self = context_.options.node_id;
  const ClusterId cluster = peers_.formation().cluster_id();
  if (NodeId{hello.to_node_id()} != self || cluster.is_zero() ||
      ClusterId{hello.cluster_id()} != cluster) {
    return absl::StrCat("the trunk is for node ", hello.to_node_id(), " of cluster ",
                        hello.cluster_id(), ", but has reached node ", self, " of cluster ",
                        cluster);
  }
  if (!IsTrusted(*peer, Incarnation{hello.incarnation()}, hello.peer_address())) {
    return absl::StrCat("node ", self, " has accepted no link from this node ", *peer);
  }
  return "";
}

void TrunkLinks::BindToPeer(Trunk& trunk) {
  const PeerClaim& claim = *peers_.formation().ClaimOf(trunk.peer);
  trunk.incarnation = claim.incarnation;
  trunk.address = claim.peer_address;
}

// ---- Connecting and ending

void TrunkLinks::Connect(Trunk& trunk, PeerLinkId link, State state) {
  trunk.state = state;
  trunk.link = link;
  trunk.quiet_checks = 0;
  by_link_.emplace(link, &trunk);
  pb::PeerHello hello;
  hello.set_magic(kPeerMagic);
  hello.set_cluster_id(peers_.formation().cluster_id().value());
  hello.set_node_id(context_.options.node_id.value());
  hello.set_incarnation(context_.options.incarnation.value());
  hello.set_peer_address(context_.options.peer_address);
  hello.set_to_node_id(trunk.peer.value());
  context_.outbox.SendToPeer(link, {.opcode = Opcode::kTrunkHello}, hello);
}

void TrunkLinks::OnDialed(NodeId peer, PeerLinkId link) {
  const auto found = trunks_.find({peer, Multiplexer::End::kDialer});
  if (found == trunks_.end() || found->second.state != State::kDialling) {
    context_.outbox.ClosePeer(link);
    return;
  }
  dial_policy_.OnConnected(peer);
  Connect(found->second, link, State::kGreeting);
}

void TrunkLinks::OnDialFailed(NodeId peer, std::string error) {
  const auto found = trunks_.find({peer, Multiplexer::End::kDialer});
  if (found != trunks_.end() && found->second.state == State::kDialling) {
    End(found->second, std::move(error));
  }
}

void TrunkLinks::Accept(PeerLinkId link, LinkSecurity security, const FrameView& hello) {
  NodeId peer;
  if (const std::string refusal = CheckHello(hello, &peer); !refusal.empty()) {
    pb::Reason reason;
    reason.set_code(pb::ERROR_CODE_IDENTITY);
    reason.set_message(refusal);
    context_.outbox.SendToPeer(link, {.opcode = Opcode::kReason}, reason);
    context_.outbox.ClosePeer(link);
    return;
  }
  Trunk& trunk = TrunkOf(peer, Multiplexer::End::kAcceptor);
  End(trunk, "the peer has dialled a new trunk");
  trunk.security = security;
  BindToPeer(trunk);
  Connect(trunk, link, State::kUp);
}

bool TrunkLinks::OnFrame(Trunk& trunk, const FrameView& frame) {
  trunk.quiet_checks = 0;
  if (trunk.state == State::kUp && frame.header.opcode == Opcode::kTrunkBatch) return true;
  pb::Reason reason;
  NodeId peer;
  if (frame.header.opcode == Opcode::kReason &&
      reason.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()))) {
    End(trunk, reason.message());
  } else if (trunk.state == State::kUp) {
    End(trunk, absl::StrCat("a ", OpcodeName(frame.header.opcode), " frame arrived on the trunk"));
  } else if (std::string flaw = CheckHello(frame, &peer); !flaw.empty() || peer != trunk.peer) {
    End(trunk, flaw.empty() ? absl::StrCat("node ", peer, " has answered instead") : flaw);
  } else {
    trunk.state = State::kUp;
  }
  return false;
}

void TrunkLinks::End(Trunk& trunk, std::string error) {
  if (trunk.is_dialed() && trunk.multiplexer.channel_count() > 0 && trunk.state == State::kUp) {
    LOCKD_REACH(kTrunkBreaksUnderChannels);
    context_.metrics.Add("trunk_breaks");
    context_.outbox.Note(absl::StrCat("the trunk to node ", trunk.peer, " has ended with ",
                                      trunk.multiplexer.channel_count(),
                                      " relayed clients: ", error));
  }
  on_end_(trunk);
  if (by_link_.erase(trunk.link) > 0) context_.outbox.ClosePeer(trunk.link);
  if (trunk.is_dialed()) {
    dial_policy_.OnFailed(trunk.peer);  // Only one of these two applies to its state.
    dial_policy_.OnBroken(trunk.peer, /*was_greeted=*/trunk.state == State::kUp);
  }
  trunk.multiplexer = Multiplexer(trunk.end, context_.options.output_bytes_max);
  trunk.state = State::kResting;
  trunk.link = {};
  trunk.error = std::move(error);
  review_at_ = context_.now;
}

// ---- Housekeeping

bool TrunkLinks::Housekeep() {
  if (context_.now < std::min(review_at_, check_at_) || !HasTrunks(context_.options)) return false;
  if (context_.now >= check_at_) {
    const LinkTimeouts timeouts = LinkTimeoutsFor(peers_.links().delays().election_ms_max());
    check_at_ = AddMs(context_.now, timeouts.silence_ms / kChecksPerTimeout);
    CheckForStalls();
    CheckLeader();
  }
  Review();
  return true;
}

void TrunkLinks::Review() {
  const std::vector<state::Member>& peers = peers_.formation().peers();
  for (auto place = trunks_.begin(); place != trunks_.end();) {
    Trunk& trunk = place->second;
    const bool is_peer = std::ranges::binary_search(peers, trunk.peer, {}, &state::Member::node_id);
    if (trunk.state >= State::kDialling &&
        !IsTrusted(trunk.peer, trunk.incarnation, trunk.address)) {
      End(trunk, "the node has moved, or is no longer a member");
    }
    const bool is_obsolete = !is_peer && trunk.state < State::kDialling;
    if (is_obsolete) on_end_(trunk);
    place = is_obsolete ? trunks_.erase(place) : std::next(place);
  }
  for (const PeerDial& due : dial_policy_.TakeDue(peers, context_.now)) {
    Trunk& trunk = TrunkOf(due.peer, Multiplexer::End::kDialer);
    if (trunk.state == State::kResting) trunk.state = State::kDue;
    // The log has only caught up with the address at which the trunk already works.
    if (trunk.state >= State::kGreeting) dial_policy_.OnConnected(due.peer);
  }
  review_at_ = dial_policy_.NextWakeup();
  for (auto& [key, trunk] : trunks_) {
    if (trunk.state != State::kDue) continue;
    if (CanDial(trunk.peer)) {
      trunk.state = State::kDialling;
      BindToPeer(trunk);
      context_.outbox.DialTrunk({trunk.peer, peers_.links().LinkForRelaysTo(trunk.peer)});
    } else if (trunk.multiplexer.channel_count() > 0) {
      End(trunk, "there is no link to the node");
    }
  }
}

void TrunkLinks::CheckForStalls() {
  for (auto& [key, trunk] : trunks_) {
    const bool is_in_use = trunk.state == State::kUp && trunk.peer == context_.raft->leader_id() &&
                           (trunk.multiplexer.channel_count() > 0 || trunk.quiet_checks > 0);
    if (!trunk.is_dialed() || !(is_in_use || trunk.state == State::kGreeting)) {
      trunk.quiet_checks = 0;
    } else if (++trunk.quiet_checks > kChecksPerTimeout + 1) {
      LOCKD_REACH(kTrunkStalls);
      End(trunk, "no reply");
    } else if (trunk.quiet_checks == 2 && is_in_use) {
      trunk.multiplexer.Ping();
    }
  }
}

void TrunkLinks::CheckLeader() {
  const Trunk* const trunk = TrunkTo(context_.raft->leader_id());
  const bool is_missing = trunk != nullptr && trunk->state != State::kUp;
  checks_without_trunk_ = is_missing ? checks_without_trunk_ + 1 : 0;
  problem_.clear();
  if (checks_without_trunk_ <= 2 * kChecksPerTimeout) return;
  problem_ = absl::StrCat("this node cannot forward requests, because a second connection to node ",
                          trunk->peer, " at ", trunk->address,
                          " fails: ", trunk->error.empty() ? "no reply" : trunk->error,
                          "; check the leader's log and the firewalls");
}

void TrunkLinks::Flush(std::vector<PeerOutput>* outputs) {
  for (auto& [key, trunk] : trunks_) {
    if (trunk.state != State::kUp) continue;
    std::string frames = trunk.multiplexer.Flush();
    if (frames.empty()) continue;
    const auto hello = std::ranges::find(*outputs, trunk.link, &PeerOutput::link);
    if (hello == outputs->end()) {
      outputs->push_back({.link = trunk.link, .bytes = std::move(frames)});
    } else {
      hello->bytes += frames;
    }
  }
}

void TrunkLinks::FillMetrics(MetricValues* metrics) const {
  for (const auto& [key, trunk] : trunks_) {
    if (trunk.is_dialed() && trunk.state == State::kUp) metrics->Add("trunks");
    metrics->Add(trunk.is_dialed() ? MetricId("trunk_channels_out") : MetricId("trunk_channels_in"),
                 trunk.multiplexer.channel_count());
    metrics->Add("trunk_waiting_bytes", trunk.multiplexer.waiting_bytes());
  }
}

}  // namespace lockd::node
