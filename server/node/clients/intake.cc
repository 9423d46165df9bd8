#include "server/node/clients/intake.h"

namespace lockd::node {
namespace {

constexpr uint64_t kSmallShare = TurnBudget::kInstructions / 128;
constexpr uint64_t kLargeShare = TurnBudget::kInstructions / 8;
// The cost of reading from a socket. It also limits how many connections an iteration reads from.
constexpr uint64_t kReadInstructions = 4'000;

}  // namespace

bool Intake::StartOrPause(ConnectionId connection) {
  if (connection == current_) {
    backlog_.push_back(connection);
    current_ = ConnectionId{0};
    return false;
  }
  if (!arrivals_.empty() || is_backlog_first_ || !HasRoomForRead()) {
    arrivals_.push_back(connection);
    return false;
  }
  Start(connection, backlog_.empty() ? kLargeShare : kSmallShare);
  return true;
}

std::optional<ConnectionId> Intake::NextToResume() {
  if (!has_paused() || !HasRoomForRead()) return std::nullopt;
  const bool prefers_backlog = is_backlog_first_ && budget_.spent() < TurnBudget::kInstructions / 2;
  const bool is_from_backlog = arrivals_.empty() || (prefers_backlog && !backlog_.empty());
  std::deque<ConnectionId>& queue = is_from_backlog ? backlog_ : arrivals_;
  Start(queue.front(), is_from_backlog ? kLargeShare : kSmallShare);
  queue.pop_front();
  return current_;
}

bool Intake::HasRoomForRead() const {
  return budget_.has_room() && budget_.spent() + kReadInstructions < TurnBudget::kInstructions;
}

void Intake::Start(ConnectionId connection, uint64_t share) {
  current_ = connection;
  share_end_ = budget_.spent() + share;
  budget_.Spend(kReadInstructions);
}

}  // namespace lockd::node
