// Node: a lockd node without sockets, disks and clocks. Events in, actions out.
//
// Its driver (server/net over Asio, or the simulator) owns sockets, threads, clocks and files; it
// feeds the node and carries out what comes back. A turn:
//
//   for each thing that happened:  node.On...(...)
//   node.OnTime(monotonic now, wall now)
//   NodeActions actions = node.TakeActions()
//
// Frames are already split by FrameDecoder and checked for length and checksum. OnTime comes last,
// with clocks read after the last receive of the turn: whatever the turn proposes is stamped with
// a time that is not before its arrival. All actions are carried out, those of one kind in their
// order; the next turn is at actions.next_wakeup at the latest. Clocks may stand still between
// turns but never go back. After a follower's OnWriteDone the actions may be taken without a turn:
// they have the acknowledgement, and say whether a turn is needed.
//
// Peer links: every node dials every other one, when its actions say so (dial_policy.h), and sends
// its own messages on the link that it dialled; on a link that it accepted it only receives (and
// answers the hello). A link exists for
// the node from OnPeerDialed / OnPeerAccepted until OnPeerClosed or until the node closes it; the
// same holds for client connections. What arrives on one that does not exist is ignored.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_NODE_H_
#define LOCKD_SERVER_NODE_NODE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/raft/raft.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/metrics.h"
#include "server/node/credentials.h"
#include "server/node/diagnostics.h"
#include "server/node/health/problems.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"
#include "server/state/types.h"

namespace lockd::node {

class Node {
 public:
  Node(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
       RecoveredSnapshots snapshots = {});
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // -- client port --
  void OnClientConnected(ConnectionId connection, Credentials credentials = {});
  void OnClientFrame(ConnectionId connection, const FrameView& frame);
  // The byte stream was not frames (FrameDecoder's error): answered with a reason frame and close.
  void OnClientGarbage(ConnectionId connection, const absl::Status& error);
  // All whole frames of what arrived are delivered, and a piece of one is left: the rest must come
  // in time.
  void OnClientPartial(ConnectionId connection);
  // Closed by the other side, broken, or dropped by the driver. Means nothing for a connection that
  // the node itself has closed, as do frames that still come from it.
  void OnClientClosed(ConnectionId connection);
  // The client's certificate is no longer trusted. The node sends `message` and closes the
  // connection. Its sessions run to their deadline, even if they have a disconnect grace.
  void OnClientUntrusted(ConnectionId connection, absl::string_view message);
  // Largest frame that the decoder of this connection may accept now (hello first).
  [[nodiscard]] size_t ClientFrameBytesMax(ConnectionId connection) const;
  [[nodiscard]] bool IsSpareClient(ConnectionId connection) const;
  // Backpressure (clients/intake.h). The driver asks before it reads from a connection and before
  // it delivers a frame, and pauses the connection if the result is false. Before each OnTime, it
  // resumes the connections that NextClientToResume returns, one after the other. A driver that
  // never asks may deliver any frame, but its iterations have no bound.
  [[nodiscard]] bool AdmitsClientInput(ConnectionId connection);
  [[nodiscard]] std::optional<ConnectionId> NextClientToResume();

  // -- trunks (trunks/trunks.h); a driver that supports them sets kPeerFeatureTrunks --
  // Each of NodeActions::trunk_dials ends in one of these. The trunk is then a link of the peer port.
  void OnTrunkDialed(NodeId peer, PeerLinkId link);
  void OnTrunkDialFailed(NodeId peer, std::string error);
  // Resumes a connection from NextClientToResume for which IsChannel is true. A channel's input is
  // delivered only here.
  void ResumeChannel(ConnectionId connection);
  // Channels and the driver's client connections share one limit. Call it before ResumeChannel.
  void SetConnectionRoom(const ConnectionRoom& room);
  [[nodiscard]] size_t admitted_channels() const;
  [[nodiscard]] size_t channels() const;

  // -- connections to the leader, as NodeActions::relays asks for --
  void OnRelayFrame(RelayId relay, const FrameView& frame);
  // It could not be made, or is broken or closed. Not called for those that the node itself closed.
  void OnRelayClosed(RelayId relay);

  // -- peer port --
  // Each of NodeActions::dials ends in one of three ways.
  void OnPeerDialed(NodeId peer, PeerLinkId link);
  // Nobody listens there, at none of its addresses. Where links to it existed and have all broken,
  // its process is gone, which is a hint that a leader died, for speed only.
  void OnPeerRefused(NodeId peer);
  // No answer in time, or no such name: this says nothing about its process.
  void OnPeerUnreachable(NodeId peer);
  // Explains either failure to operators.
  void OnPeerDialError(NodeId peer, std::string error);
  void OnPeerAccepted(PeerLinkId link, LinkSecurity security = LinkSecurity::kPlain);
  void OnPeerFrame(PeerLinkId link, const FrameView& frame);
  // The byte stream was not frames: the link is closed with a reason.
  void OnPeerGarbage(PeerLinkId link, const absl::Status& error);
  // As OnClientPartial.
  void OnPeerPartial(PeerLinkId link);
  void OnPeerClosed(PeerLinkId link);
  [[nodiscard]] size_t PeerFrameBytesMax(PeerLinkId link) const;

  // -- probes of the other members' client addresses (health/client_addresses.h); optional --
  [[nodiscard]] std::vector<ProbeTarget> ProbeTargets() const;
  // `error` is empty if the address works.
  void OnAddressProbed(NodeId member, std::string error);
  void OnClientPortOverload();

  // -- TLS; optional --
  // Call several times a second, with the time for which this node's certificate remains usable.
  void OnCertificateSeconds(uint32_t seconds);

  // -- disk --
  void OnWriteDone(storage::LogWriteDone done);
  void OnReadDone(storage::LogReadDone done);
  void OnSnapshotJobDone(const storage::SnapshotJobDone& done);
  // What the disk has left, as measured now and then.
  void OnFreeBytes(uint64_t free_bytes);

  // -- time, last in each turn --
  void OnTime(LocalTime now, WallTime wall_now);
  // An orderly stop begins. A leader first hands its leadership over, for at most an election
  // timeout, while requests wait. Then connections are told to go elsewhere and closed, no new work
  // is taken, and actions say has_stopped. The node still votes and acknowledges until the driver
  // lets go of it.
  void OnStop();

  [[nodiscard]] NodeActions TakeActions();
  // The same into those of the turn before, whose memory is used again.
  void TakeActions(NodeActions* actions);

  // Somebody wants a snapshot of the present state: it is taken as soon as can be.
  void TakeSnapshot();

  // What the driver measures goes in here and is shown with the node's own.
  [[nodiscard]] MetricValues& metrics();
  // The driver sets and clears the problems that only it can see. They appear in the status.
  [[nodiscard]] Problems& problems();
  // With the locks that the asker may read.
  [[nodiscard]] Diagnostics insight(const Credentials& asker) const;

  // -- for checks (simulator, tests) and the driver's health line --
  // The others that it keeps a link to, ascending.
  [[nodiscard]] const std::vector<state::Member>& peers() const;
  [[nodiscard]] const raft::Raft& raft() const;
  [[nodiscard]] const state::LockDatabase& database() const;
  // The state is still being read from its snapshot: what database() shows is nothing yet.
  [[nodiscard]] bool is_loading() const;
  // The newest snapshot that this node has, by the entry that it is the state after; zero: none.
  [[nodiscard]] raft::Index snapshot_index() const;
  [[nodiscard]] uint64_t snapshots_taken() const;
  [[nodiscard]] uint64_t snapshots_received() const;
  // Points at which this node, as the leader, found that no majority has one state.
  [[nodiscard]] uint64_t digest_alarms() const;
  // Has not been part of a cluster yet: takes no part in elections and acknowledges nothing.
  [[nodiscard]] bool is_forming() const;
  [[nodiscard]] ClusterId announced_cluster_id() const;  // See peers/peers.h.
  // Leads, and answers requests: all that was committed before its election is applied.
  [[nodiscard]] bool is_serving() const;
  [[nodiscard]] bool follows_below_min_level() const;  // See context.h.
  // Cluster time that was held back so far, by a stall, an outage or a pause.
  [[nodiscard]] int64_t suppressed_ms() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_NODE_H_
