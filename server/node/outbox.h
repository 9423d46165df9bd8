// Outbox: what a turn has to send and to do, collected until the driver takes it.
//
// All frames for one connection become one string, in the order in which they were put in, so that
// it is sent at once. Connections keep the order of their first frame.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_OUTBOX_H_
#define LOCKD_SERVER_NODE_OUTBOX_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "server/node/types.h"

namespace lockd::node {

class Outbox {
 public:
  // Frames to a connection that is being closed are dropped.
  void SendToClient(ConnectionId connection, const FrameHeader& header,
                    const google::protobuf::MessageLite& message);
  void SendToClient(ConnectionId connection, const FrameHeader& header, absl::string_view payload);
  // The output of this connection, if it has any yet, is sent before that of the other clients.
  void PutFirst(ConnectionId connection);
  void CloseClient(ConnectionId connection);
  // Returns the size of this iteration's output for the connection so far.
  [[nodiscard]] size_t ClientBytes(ConnectionId connection) const;

  void SendToPeer(PeerLinkId link, const FrameHeader& header,
                  const google::protobuf::MessageLite& message);
  void ClosePeer(PeerLinkId link);
  void Dial(PeerDial dial) { actions_.dials.push_back(std::move(dial)); }
  // What this turn has for peers so far.
  [[nodiscard]] size_t peer_bytes() const { return peer_bytes_; }

  void DialTrunk(TrunkDial dial) { actions_.trunk_dials.push_back(dial); }
  void DialRelay(RelayId relay, std::string address, NodeId leader, PeerLinkId beside,
                 ConnectionRank rank) {
    actions_.relays.push_back({.relay = relay,
                               .address = std::move(address),
                               .leader = leader,
                               .beside = beside,
                               .rank = rank,
                               .bytes = {}});
  }
  void SendToRelay(RelayId relay, const FrameHeader& header, absl::string_view payload);
  void CloseRelay(RelayId relay) {
    actions_.relays.push_back({.relay = relay, .address = {}, .bytes = {}, .close = true});
  }

  void StartDisk(DiskJob job) { actions_.disk.push_back(std::move(job)); }
  void StartSnapshotJob(storage::SnapshotJob job) {
    actions_.snapshot_jobs.push_back(std::move(job));
  }
  void Discard(node::Discard state) { actions_.discards.push_back(std::move(state)); }
  void Note(std::string text, Fields fields = {}) {
    actions_.notes.push_back({false, std::move(text), std::move(fields)});
  }
  void Warn(std::string text, Fields fields = {}) {
    actions_.notes.push_back({true, std::move(text), std::move(fields)});
  }
  void Audit(Fields line) { actions_.audit.push_back(std::move(line)); }
  // The first reason to end counts.
  void Die(int exit_status, std::string message) {
    Die({.exit_status = exit_status, .message = std::move(message)});
  }
  void Die(Fatal fatal);
  [[nodiscard]] bool is_dying() const { return actions_.fatal.has_value(); }

  // Whether the disk or another node would have something to do if the turn ended here.
  [[nodiscard]] bool has_work_for_others() const {
    return peer_bytes_ > 0 || !actions_.disk.empty();
  }

  [[nodiscard]] NodeActions Take(LocalTime next_wakeup) {
    NodeActions actions;
    Take(next_wakeup, &actions);
    return actions;
  }
  // Replaces `*actions`, and uses their memory for the next turn.
  void Take(LocalTime next_wakeup, NodeActions* actions);

 private:
  ClientOutput& OfClient(ConnectionId connection);
  PeerOutput& OfPeer(PeerLinkId link);
  [[nodiscard]] std::string TakeSpare();
  void KeepSpare(std::string* bytes);

  NodeActions actions_;
  // Places in actions_.clients.
  absl::flat_hash_map<ConnectionId, size_t> clients_;
  size_t peer_bytes_ = 0;            // sum over actions_.peers
  std::vector<std::string> spares_;  // empty, with memory
  size_t spare_bytes_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_OUTBOX_H_
