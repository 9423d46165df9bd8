#include "server/node/node.h"

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>
#include <variant>

#include "protocol/base/check.h"
#include "server/node/clients/clients.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/housekeeping.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/replication.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/status.h"
#include "server/node/trunks/trunks.h"

namespace lockd::node {

// The six parts. Each one knows only those that are declared before it.
struct Node::Impl {
  Impl(NodeOptions options, const raft::RecoveredLog& log, LocalTime now,
       std::vector<raft::SnapshotId> kept)
      : context(std::move(options), now),
        peers(context, log),
        health(context, peers),
        clients(context, peers, health.disk_space(), log),
        snapshots(context, peers, health, clients.links(), clients.gate(), log, std::move(kept)),
        replication(context, housekeeping, peers, health, clients, snapshots),
        trunks(context, peers, health, clients) {}

  void RunPhases();
  [[nodiscard]] LocalTime NextWakeup(Timers timers) const {
    return std::min({peers.NextWakeup(timers), health.NextWakeup(timers),
                     clients.NextWakeup(timers), snapshots.NextWakeup(timers),
                     replication.NextWakeup(timers)});
  }

  NodeContext context;
  Housekeeping housekeeping;
  Peers peers;
  Health health;
  Clients clients;
  Snapshots snapshots;
  Replication replication;
  Trunks trunks;
  StatusRequests status{
      context,       peers, health, clients, snapshots.files(), replication.feature_levels(),
      trunks.links()};
};

Node::Node(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
           RecoveredSnapshots snapshots)
    : impl_(std::make_unique<Impl>(std::move(options), recovered, now, std::move(snapshots.kept))) {
  impl_->replication.Start(std::move(recovered), snapshots.to_load);
  impl_->peers.PublishProgress();
  impl_->health.PublishDiskState();
}
Node::~Node() = default;

// ---- The loop iteration

// The kinds of Work (turn_budget.h) are in the same order.
void Node::Impl::RunPhases() {
  housekeeping.BeginTurn(context.now);
  const bool is_due = housekeeping.are_due();
  if (is_due) replication.FoundIfDue();
  const bool is_member = peers.participates();

  // Time passes first, so that no entry is stamped with a time before its commands arrived.
  clients.BeginTurn();
  peers.ExitIfExcluded();
  replication.BeginTurn();

  // These give Raft work: disconnects, a received snapshot, or a transfer for a slow disk.
  if (is_due) clients.CheckConnections();
  if (is_due && is_member) replication.InstallReceivedSnapshot();
  if (is_due && is_member) health.CheckDisk(replication.write_age_ns());
  if (is_due && is_member) replication.Housekeep();

  // Only the pump proposes, writes and applies entries. All later phases see the new state.
  if (is_member) replication.Pump();
  if (is_member) snapshots.ContinueTaking(context.now);

  // The findings come before the hellos that carry them.
  peers.PublishProgress();
  health.PublishDiskState();
  if (is_due && is_member) health.Housekeep();
  if (is_due && is_member) clients.ScanHolds();
  if (is_due) peers.Housekeep(replication.obstacle());
  if (is_due) clients.CheckSoleVoter();
  if (is_due) trunks.Housekeep();
  if (is_due)
    housekeeping.OnDone(std::min(NextWakeup(Timers::kHousekeeping), trunks.links().NextWakeup()));

  // Replies come last: errors can name the new leader, and reads get what budget is left.
  replication.EndTurn();
  clients.EndTurn(snapshots.receiving_index());
  context.budget.EndTurn();
}

void Node::OnTime(LocalTime now, WallTime wall_now) {
  LOCKD_CHECK(now >= impl_->context.now, "the monotonic clock went back from ",
              impl_->context.now.value(), " to ", now.value());
  impl_->context.now = now;
  impl_->context.wall_now = wall_now;
  impl_->RunPhases();
}

void Node::TakeActions(NodeActions* actions) {
  NodeContext& context = impl_->context;
  const LocalTime next =
      context.budget.is_catching_up()
          ? context.now
          : std::min(impl_->NextWakeup(Timers::kEveryTurn), impl_->housekeeping.NextWakeup());
  context.outbox.Take(next, actions);
  impl_->trunks.Carry(actions);
  actions->has_stopped = context.is_stopping;
}

NodeActions Node::TakeActions() {
  NodeActions actions;
  TakeActions(&actions);
  return actions;
}

// ---- Inputs

void Node::OnClientConnected(ConnectionId connection, Credentials credentials) {
  impl_->clients.links().OnConnected(connection, std::move(credentials));
}
void Node::OnClientFrame(ConnectionId connection, const FrameView& frame) {
  impl_->housekeeping.OnFrame(frame.header.opcode);
  impl_->clients.OnFrame(connection, frame, impl_->snapshots.handlers(),
                         impl_->replication.handlers(), std::tie(impl_->status));
}
void Node::OnClientPartial(ConnectionId connection) {
  impl_->clients.OnPartial(connection);
}
void Node::OnClientGarbage(ConnectionId connection, const absl::Status& error) {
  if (impl_->clients.links().IsOpen(connection)) {
    impl_->clients.links().Refuse(connection, pb::ERROR_CODE_PROTOCOL, error.message());
  }
}
void Node::OnClientClosed(ConnectionId connection) {
  impl_->clients.OnClosed(connection);
}
void Node::OnClientUntrusted(ConnectionId connection, absl::string_view message) {
  impl_->clients.relays().OnClientUntrusted(connection);
  impl_->clients.links().Distrust(connection, message);
}
size_t Node::ClientFrameBytesMax(ConnectionId connection) const {
  return impl_->clients.links().FrameBytesMax(connection);
}
bool Node::IsSpareClient(ConnectionId connection) const {
  return impl_->clients.links().IsSpare(connection);
}
bool Node::AdmitsClientInput(ConnectionId connection) {
  return impl_->clients.intake().Admits(connection);
}
std::optional<ConnectionId> Node::NextClientToResume() {
  return impl_->clients.intake().NextToResume();
}

void Node::OnTrunkDialed(NodeId peer, PeerLinkId link) {
  impl_->trunks.links().OnDialed(peer, link);
}
void Node::OnTrunkDialFailed(NodeId peer, std::string error) {
  impl_->trunks.links().OnDialFailed(peer, std::move(error));
}
void Node::ResumeChannel(ConnectionId connection) {
  impl_->trunks.Resume(connection,
                       [&](const FrameView& frame) { OnClientFrame(connection, frame); });
}
void Node::SetConnectionRoom(const ConnectionRoom& room) {
  impl_->trunks.inbound().set_room(room);
}
size_t Node::admitted_channels() const {
  return impl_->trunks.inbound().admitted();
}
size_t Node::channels() const {
  return impl_->trunks.inbound().size();
}

void Node::OnRelayFrame(RelayId relay, const FrameView& frame) {
  impl_->clients.relays().OnFrame(relay, frame);
}
void Node::OnRelayClosed(RelayId relay) {
  impl_->clients.relays().OnClosed(relay);
}

const std::vector<state::Member>& Node::peers() const {
  return impl_->peers.formation().peers();
}
void Node::OnPeerDialed(NodeId peer, PeerLinkId link) {
  impl_->peers.links().OnDialed(peer, link);
}
void Node::OnPeerAccepted(PeerLinkId link, LinkSecurity security) {
  impl_->peers.links().OnAccepted(link, security);
}
void Node::OnPeerFrame(PeerLinkId link, const FrameView& frame) {
  impl_->housekeeping.OnFrame(frame.header.opcode);
  const bool is_for_links =
      frame.header.opcode >= Opcode::kVote && frame.header.opcode <= Opcode::kProbe;
  if (!is_for_links && impl_->trunks.OnFrame(link, frame)) return;
  const bool participated = impl_->peers.formation().participates();
  std::optional<PeerMessage> received = impl_->peers.links().OnFrame(link, frame);
  if (frame.header.opcode == Opcode::kHello) impl_->replication.OnHello(participated);
  if (!received || !impl_->context.has_started) return;
  if (const auto* digest = std::get_if<DigestMessage>(&*received)) {
    impl_->health.digests().OnMessage(*digest);
  } else if (const auto* offered = std::get_if<OverrideMessage>(&*received)) {
    impl_->clients.policy_changes().OnOverride(*offered);
  } else {
    impl_->replication.OnMessage(std::get<raft::Message>(*std::move(received)));
  }
}
void Node::OnPeerPartial(PeerLinkId link) {
  impl_->peers.links().OnPartial(link);
}
void Node::OnPeerGarbage(PeerLinkId link, const absl::Status& error) {
  if (impl_->trunks.OnBroken(link, std::string(error.message()))) return;
  impl_->peers.links().OnGarbage(link, error);
}
void Node::OnPeerClosed(PeerLinkId link) {
  impl_->housekeeping.OnOtherInput();
  if (impl_->trunks.OnBroken(link, "the connection was closed or timed out")) return;
  impl_->peers.links().OnClosed(link);
  impl_->replication.SuspectLeaderIfGone();
}
void Node::OnPeerRefused(NodeId peer) {
  impl_->peers.links().OnRefused(peer);
  impl_->replication.SuspectLeaderIfGone();
}
void Node::OnPeerUnreachable(NodeId peer) {
  impl_->peers.links().OnUnreachable(peer);
}
void Node::OnPeerDialError(NodeId peer, std::string error) {
  impl_->health.one_way_links().OnDialError(peer, std::move(error));
}
size_t Node::PeerFrameBytesMax(PeerLinkId link) const {
  const size_t bytes = impl_->peers.links().FrameBytesMax(link);
  const bool is_trunk = bytes == kHelloFrameBytesMax && impl_->trunks.links().Find(link) != nullptr;
  return is_trunk ? Multiplexer::kFrameBytesMax : bytes;
}

std::vector<ProbeTarget> Node::ProbeTargets() const {
  return impl_->health.addresses().Targets();
}
void Node::OnAddressProbed(NodeId member, std::string error) {
  impl_->health.OnAddressProbed(member, std::move(error));
}
void Node::OnClientPortOverload() {
  impl_->health.addresses().OnOverload(impl_->context.now);
}

void Node::OnCertificateSeconds(uint32_t seconds) {
  impl_->replication.leader_choice().OnCertificateSeconds(seconds);
}

void Node::OnWriteDone(storage::LogWriteDone done) {
  impl_->housekeeping.OnUsualInput();
  impl_->replication.OnWriteDone(done);
}
void Node::OnReadDone(storage::LogReadDone done) {
  impl_->replication.OnReadDone(std::move(done));
}
void Node::OnSnapshotJobDone(const storage::SnapshotJobDone& done) {
  impl_->housekeeping.OnOtherInput();
  if (impl_->context.is_loading) {
    impl_->replication.OnSnapshotRead(done);
  } else {
    impl_->snapshots.OnJobDone(done);
  }
}
void Node::OnFreeBytes(uint64_t free_bytes) {
  impl_->health.disk_space().OnFreeBytes(free_bytes, &impl_->context.outbox);
}
void Node::OnStop() {
  impl_->replication.OnStop();
}
void Node::TakeSnapshot() {
  impl_->snapshots.RequestSnapshot();
}

// ---- Reports

MetricValues& Node::metrics() {
  return impl_->context.metrics;
}

Problems& Node::problems() {
  return impl_->health.reported();
}

Diagnostics Node::insight(const Credentials& asker) const {
  Diagnostics insight{.latencies = impl_->context.latencies, .followers = {}, .last_lost = {}};
  impl_->clients.FillDiagnostics(asker, &insight);
  if (!raft().is_leader()) return insight;
  for (const state::Member& peer : peers()) {
    const raft::Index matched = raft().MatchIndexOf(peer.node_id);
    insight.followers.push_back(
        {.node_id = peer.node_id,
         .entries = raft().last_index().value() - std::min(matched, raft().last_index()).value(),
         .is_connected = raft().HasHeardOf(peer.node_id)});
  }
  return insight;
}

const raft::Raft& Node::raft() const {
  return *impl_->context.raft;
}
const state::LockDatabase& Node::database() const {
  return *impl_->context.database;
}
bool Node::is_loading() const {
  return impl_->context.is_loading;
}
raft::Index Node::snapshot_index() const {
  return impl_->snapshots.files().newest_index();
}
uint64_t Node::snapshots_taken() const {
  return impl_->snapshots.files().taken;
}
uint64_t Node::snapshots_received() const {
  return impl_->snapshots.files().received;
}
uint64_t Node::digest_alarms() const {
  return impl_->context.metrics.Get("digest_alarms");
}
bool Node::is_forming() const {
  return impl_->peers.formation().is_forming();
}
ClusterId Node::announced_cluster_id() const {
  return impl_->peers.announced_cluster_id();
}
bool Node::is_serving() const {
  return impl_->context.is_serving;
}
bool Node::follows_below_min_level() const {
  return impl_->context.follows_below_min_level();
}
int64_t Node::suppressed_ms() const {
  return impl_->replication.suppressed_ms();
}

}  // namespace lockd::node
