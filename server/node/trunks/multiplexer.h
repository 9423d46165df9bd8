// Multiplexer: one end of a trunk, which carries many channels over one connection. A channel is a
// stream of bytes in each direction. docs/reference/protocol.md ("Trunks") has the rules.
//
//   Send ─► waiting ─► Flush ══ TrunkBatch ══► Receive ─► the caller's buffer ─► Consume
//              ▲                                                                    │
//              └───────────────────────────── credit ───────────────────────────────┘
//
// Two windows keep one channel from delaying the others:
//
//   a channel's   limits the bytes that its receiver has not consumed. So the receiver can always
//                 read the connection, even while it pauses a channel.
//   the trunk's   limits the *bulk* bytes in transit, which the channels send in turns. So little is
//                 ahead of a *prompt* message, such as a renewal, which leaves at once.
//
// The turns follow start-time fair queueing: `fair_share_` tracks the bytes that a busy channel has
// sent, and the channel that is furthest behind goes next. A quiet channel may fall
// one window behind, so one large reply does not wait for the channels that flood.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TRUNKS_MULTIPLEXER_H_
#define LOCKD_SERVER_NODE_TRUNKS_MULTIPLEXER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/limits.h"
#include "protocol/raft.pb.h"
#include "server/node/types.h"

namespace lockd::node {

class Multiplexer {
 public:
  static constexpr size_t kChannelWindowBytes = 80 * 1024;
  static constexpr size_t kTrunkWindowBytes = 256 * 1024;
  // A channel's bytes are prompt if it has at most this much waiting and in its window.
  static constexpr size_t kPromptBytesMax = 4 * 1024;
  // Less credit than this waits for the channel's next bytes in the same direction.
  static constexpr size_t kCreditBytesMin = kPromptBytesMax / 2;
  // The most that a channel sends in one turn.
  static constexpr size_t kSliceBytesMax = 16 * 1024;
  // All channels together may have this many times the limit of one channel waiting.
  static constexpr size_t kFullChannelsMax = 16;
  static constexpr size_t kFrameBytesMax = kClientFrameBytesMax;
  // A receiver may consume only whole frames, so the largest must fit beside withheld credit.
  static_assert(kChannelWindowBytes >= kClientFrameBytesMax + kCreditBytesMin);

  enum class End : uint8_t { kDialer, kAcceptor };  // Only the dialer opens channels.

  // What has arrived for one channel, in the order of these fields.
  struct Arrival {
    RelayId channel;
    bool opens = false;
    std::string data;
    bool closes = false;
  };

  // A channel is dropped if more than `waiting_bytes_max` do not fit into its window.
  Multiplexer(End end, size_t waiting_bytes_max)
      : end_(end), waiting_bytes_max_(waiting_bytes_max) {}

  // The other end learns of the channel with its first bytes. An id must not be used again.
  void Open(RelayId id) { channels_.emplace(id, Channel{}); }
  // The next three do nothing if the channel is closed.
  void Send(RelayId id, absl::string_view bytes);
  // Records that the caller no longer buffers so many of the bytes that have arrived.
  void Consume(RelayId id, size_t bytes);
  // The waiting bytes still leave, unless the other end has not learned of the channel. Nothing more
  // arrives for it.
  void Close(RelayId id);
  // Asks the other end for a frame.
  void Ping() { batch_.set_wants_reply(true); }

  // Takes the payload of a trunk-batch frame. After an error, the trunk must be closed.
  [[nodiscard]] absl::StatusOr<std::vector<Arrival>> Receive(absl::string_view payload);
  // Returns the frames that may be sent now.
  [[nodiscard]] std::string Flush();
  // Returns the channels that Send has closed since the last call, because too much was waiting.
  [[nodiscard]] std::vector<RelayId> TakeDropped() { return std::exchange(dropped_, {}); }

  [[nodiscard]] size_t channel_count() const { return channels_.size(); }
  [[nodiscard]] size_t WaitingBytesOf(RelayId id) const;
  [[nodiscard]] size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Channel {
    std::string buffer;     // ends with the waiting bytes
    size_t waiting = 0;     // given to Send, and not sent yet
    size_t in_window = 0;   // sent, and not credited yet
    size_t uncredited = 0;  // the same in the other direction
    size_t consumed = 0;    // the part of `uncredited` that may be credited
    uint64_t served = 0;    // on the scale of `fair_share_`
    bool is_closing = false;
    bool is_known = false;  // to the other end
    bool is_changed = false;
    bool awaits_turn = false;

    [[nodiscard]] bool is_prompt() const { return in_window + waiting <= kPromptBytesMax; }
    [[nodiscard]] size_t sendable() const;
  };

  [[nodiscard]] absl::Status ReceivePart(pb::ChannelPart& part, std::vector<Arrival>* arrivals);
  // Closes the channel if it is closing and nothing waits. Otherwise queues any bulk that it may send.
  void Advance(RelayId id, Channel& channel);
  // Discards what waits, and closes the channel now.
  void Erase(RelayId id);
  void MarkChanged(RelayId id, Channel& channel);
  void SendBulk();
  // Adds a part with so many of the waiting bytes, and with all credit that is due.
  pb::ChannelPart& AddPart(RelayId id, Channel& channel, size_t bytes);
  void EndBatch();
  void Drop(RelayId id);
  [[nodiscard]] RelayId FullestChannel() const;

  End end_;
  size_t waiting_bytes_max_;
  absl::btree_map<RelayId, Channel> channels_;
  std::vector<RelayId> changed_;  // since the last Flush
  absl::btree_set<std::pair<uint64_t, RelayId>>
      turns_;  // the channels that wait for the trunk's window, by `served`
  uint64_t fair_share_ = kChannelWindowBytes;
  std::vector<RelayId> dropped_;
  size_t waiting_bytes_ = 0;
  size_t bulk_in_transit_ = 0;
  pb::TrunkBatch batch_;  // the next frame
  size_t batch_bytes_ = 0;
  bool owes_reply_ = false;
  std::string frames_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TRUNKS_MULTIPLEXER_H_
