// Nodes: the nodes of one cluster, as they ship (server/node), without sockets, disks and clocks.
// Bytes go in and come out; a log is a vector in memory and outlives the death of its node.
//
//   nodes.Send(connection, bytes);
//   nodes.Settle(now);                    // all that needs no time happens
//   for (answer : nodes.TakeAnswers()) ...
//   nodes.wakeup()                        // when something happens by itself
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
  // What a node says to a client.
  struct Answer {
    node::ConnectionId connection;
    std::string bytes;
    bool is_last = false;  // then it closes the connection
  };

  Nodes(size_t count, LocalTime now, WallTime wall_now);

  // host:port of each node's client port.
  [[nodiscard]] std::vector<std::string> addresses() const;

  // Nullopt: nobody listens there.
  std::optional<node::ConnectionId> Connect(const std::string& address);
  void Send(node::ConnectionId connection, absl::string_view bytes);
  void Disconnect(node::ConnectionId connection);
  [[nodiscard]] std::vector<Answer> TakeAnswers();

  void Settle(LocalTime now);
  [[nodiscard]] LocalTime wakeup() const;

  // The address of the leader that answers requests; empty: none.
  [[nodiscard]] std::string leader() const;
  // Its process dies, as all its connections do.
  void Kill(const std::string& address);
  // Those that have died start again, with their logs.
  void RestartDead();

  // As the leader has it. False while there is none.
  [[nodiscard]] bool HasEnded(SessionId session) const;
  // The leader ends this session, now, and says so on the connection of its client: this one.
  // Nullopt: the client is not connected to the leader, or the session has ended before.
  std::optional<node::ConnectionId> EndSession(SessionId session);

 private:
  struct Machine {
    node::NodeOptions options;
    std::unique_ptr<node::Node> node;  // null: dead
    LocalTime wakeup = kNeverLocal;
    bool has_input = false;
    raft::HardState hard_state;
    std::vector<raft::Entry> log;
  };
  struct Client {
    Machine* machine;
    FrameDecoder decoder;
    bool is_session = false;  // it has opened or attached one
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
  // True: there was something.
  bool Deliver();
  void Feed(Link& link, node::PeerLinkId id, const std::string& bytes);
  void BreakLinks(const Machine& dead);
  static void Write(Machine& machine, const storage::LogWrite& write);
  static std::vector<raft::Entry> Read(const Machine& machine, const storage::LogRead& read);

  const int64_t wall_offset_ms_;
  LocalTime now_;
  std::deque<Machine> machines_;  // never move
  std::map<node::ConnectionId, Client> clients_;
  std::map<node::PeerLinkId, Link> links_;
  std::deque<Delivery> deliveries_;
  std::vector<Answer> answers_;
  uint64_t last_connection_ = 0;
  uint64_t last_link_ = 0;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_NODES_H_
