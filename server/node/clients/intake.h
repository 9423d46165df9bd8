// Intake: divides the budget of a loop iteration between the client connections that have input.
//
// The driver asks before it reads from a connection and before it delivers a frame. A connection
// that is not admitted is paused: its input stays in the socket, so TCP slows the client down. A
// paused connection waits in one of two queues:
//
//   arrivals   have had no share yet. They go first, each with a share for a few requests.
//   backlog    have used up a share and have more input. They take turns with larger shares.
//
// So a client that sends a keep-alive does not wait for clients that flood the node. In every other
// iteration the backlog gets half of the budget first, so that arrivals cannot starve it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_INTAKE_H_
#define LOCKD_SERVER_NODE_CLIENTS_INTAKE_H_

#include <cstdint>
#include <deque>
#include <optional>

#include "server/node/turn_budget.h"
#include "server/node/types.h"

namespace lockd::node {

class Intake {
 public:
  // `budget` must outlive this object.
  explicit Intake(TurnBudget& budget) : budget_(budget) {}

  // Returns true if the driver may read from the connection or deliver its next frame. Otherwise
  // the connection is paused until NextToResume returns it.
  [[nodiscard]] bool Admits(ConnectionId connection) {
    return (connection == current_ && HasShareLeft()) || StartOrPause(connection);
  }
  // Pauses a connection that has new input, and is neither paused nor being read.
  void Pause(ConnectionId connection) { arrivals_.push_back(connection); }
  // Returns the next paused connection and gives it a share. Returns nullopt if none is paused or
  // the budget is spent. The connection may have been closed meanwhile.
  [[nodiscard]] std::optional<ConnectionId> NextToResume();
  [[nodiscard]] bool has_paused() const { return !arrivals_.empty() || !backlog_.empty(); }

  // Call before TurnBudget::EndTurn.
  void EndTurn() {
    current_ = ConnectionId{0};
    if (!budget_.is_catching_up()) is_backlog_first_ = !is_backlog_first_ && !backlog_.empty();
  }

 private:
  [[nodiscard]] bool HasShareLeft() const {
    return budget_.has_room() && budget_.spent() < share_end_;
  }
  [[nodiscard]] bool StartOrPause(ConnectionId connection);
  [[nodiscard]] bool HasRoomForRead() const;
  void Start(ConnectionId connection, uint64_t share);

  TurnBudget& budget_;
  ConnectionId current_;    // the connection whose share is running, or zero
  uint64_t share_end_ = 0;  // in terms of TurnBudget::spent
  std::deque<ConnectionId> arrivals_;
  std::deque<ConnectionId> backlog_;
  bool is_backlog_first_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_INTAKE_H_
