// Nodes runs the production nodes (server/node) of one cluster without sockets, disks or clocks.
// The caller passes bytes in and out. Each log is a vector in memory, and survives a crash of its
// node.
//
//   nodes.Send(connection, bytes);
//   nodes.Settle(now);                    // runs the nodes until they are idle
//   for (answer : nodes.TakeAnswers()) ...
//   nodes.wakeup()                        // the time of the next timer
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_TESTING_NODES_H_
#define LOCKD_CLIENT_TESTING_NODES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame_decoder.h"
#include "server/node/node.h"

namespace lockd::testing {

class Nodes {
 public:
  // Bytes that a node sends to a client.
  struct Answer {
    node::ConnectionId connection;
    std::string bytes;
    bool is_last = false;  // the node closes the connection after them
  };

  Nodes(size_t count, LocalTime now, WallTime wall_now);

  // Returns the client address of each node, as host:port.
  [[nodiscard]] std::vector<std::string> addresses() const;

  // Returns nullopt if no running node has this address.
  std::optional<node::ConnectionId> Connect(const std::string& address);
  void Send(node::ConnectionId connection, absl::string_view bytes);
  void Disconnect(node::ConnectionId connection);
  [[nodiscard]] std::vector<Answer> TakeAnswers();

  void Settle(LocalTime now);
  [[nodiscard]] LocalTime wakeup() const;

  // Returns the address of the leader that serves requests, or an empty string if there is none.
  [[nodiscard]] std::string leader() const;
  // Crashes the node and closes all its connections.
  void Kill(const std::string& address);
  // Restarts the killed nodes from their logs.
  void RestartDead();

  // Returns whether the leader considers the session ended. Returns false if there is no leader.
  [[nodiscard]] bool HasEnded(SessionId session) const;
  // Makes the leader end the session now. Returns the connection on which it notifies the client,
  // or nullopt if the client is not connected to the leader or the session had already ended.
  std::optional<node::ConnectionId> EndSession(SessionId session);

 private:
  struct Machine {
    node::NodeOptions options;
    std::unique_ptr<node::Node> node;  // null while the node is down
    LocalTime wakeup = kNeverLocal;
    bool has_input = false;
    raft::HardState hard_state;
    std::vector<raft::Entry> log;
  };
  struct Client {
    Machine* machine;
    FrameDecoder decoder;
    bool is_session = false;  // the client has opened or attached a session
  };
  // One end of a link between nodes.
  struct Link {
    Machine* machine;
    node::PeerLinkId other_end;
    FrameDecoder decoder;
  };
  struct Delivery {
    node::PeerLinkId to;
    std::string bytes;
    bool is_last;
  };

  void Start(Machine& machine);
  void Turn(Machine& machine);
  void CarryOut(Machine& machine, node::NodeActions actions);
  void Dial(Machine& from, const node::PeerDial& dial);
  void Send(const node::PeerOutput& output);
  // Delivers the pending data between nodes. Returns false if there was none.
  bool Deliver();
  void Feed(Link& link, node::PeerLinkId id, const std::string& bytes);
  void BreakLinks(const Machine& dead);
  static void Write(Machine& machine, const storage::LogWrite& write);
  static std::vector<raft::Entry> Read(const Machine& machine, const storage::LogRead& read);

  const int64_t wall_offset_ms_;
  LocalTime now_;
  std::deque<Machine> machines_;  // a deque, because pointers to them are stored
  std::map<node::ConnectionId, Client> clients_;
  std::map<node::PeerLinkId, Link> links_;
  std::deque<Delivery> deliveries_;
  std::vector<Answer> answers_;
  uint64_t last_connection_ = 0;
  uint64_t last_link_ = 0;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_NODES_H_
