// SnapshotWindow: the pieces of a snapshot that are in flight to one follower, and how many may be.
//
// A far follower needs many pieces in flight. On a narrow link they would only queue up in front of
// the heartbeats. So the window starts with one piece, and then follows the rate at which pieces are
// acknowledged: it holds what that rate delivers in the fastest round trip plus kQueueingNs.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_WINDOW_H_
#define LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_WINDOW_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>

#include "protocol/base/time.h"

namespace lockd::node {

class SnapshotWindow {
 public:
  // 4 MiB, which carries the default rate over a round trip of 250 ms.
  static constexpr size_t kPiecesMax = 16;
  static constexpr int64_t kQueueingNs = 100 * kNanosPerMilli;

  [[nodiscard]] bool empty() const { return pieces_.empty(); }
  [[nodiscard]] bool has_room() const { return pieces_.size() < size_; }

  // `end` is the offset after the piece.
  void OnSent(uint64_t end, LocalTime at) { pieces_.push_back({end, at, std::ssize(pieces_) + 1}); }
  // The follower has written everything before `offset`.
  void OnAcknowledged(uint64_t offset, LocalTime now) {
    for (; !empty() && pieces_.front().end <= offset; pieces_.pop_front()) {
      const Piece& piece = pieces_.front();
      const int64_t took_ns = std::max<int64_t>(now - piece.sent_at, 1);
      fastest_ns_ = std::min(fastest_ns_, took_ns);
      const int64_t fitting = 1 + piece.in_flight * (fastest_ns_ + kQueueingNs) / took_ns;
      const size_t size =
          std::min(static_cast<size_t>(std::min(fitting, 2 * piece.in_flight)), kPiecesMax);
      // After the sender has paused, a low rate says nothing about the link.
      size_ = took_ns > fastest_ns_ + kQueueingNs ? size : std::max(size, size_);
    }
  }

 private:
  struct Piece {
    uint64_t end = 0;
    LocalTime sent_at;
    int64_t in_flight = 0;  // when it was sent, including itself
  };

  std::deque<Piece> pieces_;  // oldest first
  size_t size_ = 1;
  int64_t fastest_ns_ = INT64_MAX;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_SNAPSHOTS_SNAPSHOT_WINDOW_H_
