// Drives two multiplexers through a sequence of choices, and checks them against plain counters:
//
//   - Each channel delivers a prefix of what was sent, and all of it unless its receiver closes it
//     or its sender drops it.
//   - No receiver buffers more than a window, and the wire carries no more bulk than the trunk's.
//   - In the end, both ends agree on which channels are open, and nothing waits.
#ifndef LOCKD_TESTS_SERVER_NODE_TRUNKS_TRUNK_MODEL_H_
#define LOCKD_TESTS_SERVER_NODE_TRUNKS_TRUNK_MODEL_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "protocol/base/check.h"
#include "protocol/frame_decoder.h"
#include "server/node/trunks/multiplexer.h"
#include "tests/fuzz/choices.h"

namespace lockd::node {

class TrunkModel {
 public:
  static constexpr size_t kWaitingBytesMax = 64 * 1024;

  void Run(Choices& choices) {
    while (!choices.AtEnd()) Step(choices);
    for (bool has_moved = true; has_moved;) {
      has_moved = false;
      for (const size_t at : {0u, 1u}) {
        for (auto& [id, stream] : sides_[at].open) Consume(at, id, SIZE_MAX);
        Flush(at);
        while (Deliver(at)) has_moved = true;
      }
    }
    for (const size_t at : {0u, 1u}) {
      const Side& side = sides_[at];
      LOCKD_CHECK(side.multiplexer.waiting_bytes() == 0, "bytes wait forever");
      LOCKD_CHECK(side.multiplexer.channel_count() == side.open.size(), "a channel has leaked");
      for (const auto& [id, stream] : side.open) {
        const auto other = sides_[1 - at].open.find(id);
        if (other == sides_[1 - at].open.end()) {
          LOCKD_CHECK(at == 0 && stream.sent == 0, "channel ", id, " is open at only one end");
        } else {
          LOCKD_CHECK(other->second.received == stream.sent, "channel ", id, " has lost bytes");
        }
      }
    }
  }

 private:
  struct Stream {
    size_t sent = 0;
    size_t received = 0;
    size_t consumed = 0;
  };
  struct Frame {
    std::string payload;
    size_t bulk_bytes = 0;
  };
  struct Side {
    Multiplexer multiplexer;
    std::map<RelayId, Stream> open{};
    std::map<RelayId, size_t> sent_before_close{};
    std::deque<Frame> wire{};  // from this side
    size_t bulk_on_wire = 0;
  };

  static std::string BytesOf(RelayId id, size_t from, size_t count) {
    std::string bytes(count, 0);
    for (size_t i = 0; i < count; ++i) bytes[i] = static_cast<char>((from + i) % 251 + id.value());
    return bytes;
  }

  void Step(Choices& choices) {
    const size_t at = choices.Below(2);
    Side& side = sides_[at];
    const RelayId id{last_id_ - choices.Below(std::min<uint64_t>(last_id_, 24))};
    const uint64_t kind = choices.Below(32);
    if (kind < 3) {
      sides_[0].multiplexer.Open(RelayId{++last_id_});
      sides_[0].open[RelayId{last_id_}];
    } else if (kind < 4) {
      side.multiplexer.Close(id);
      if (side.open.contains(id)) side.sent_before_close[id] = side.open[id].sent;
      side.open.erase(id);
    } else if (kind < 16) {
      Send(at, id, 1 + choices.Below(kind < 9 ? 3'000 : 100'000));
    } else if (kind < 21) {
      Consume(at, id, choices.Below(100'000));
    } else if (kind < 25) {
      Flush(at);
    } else {
      Deliver(at);
    }
  }

  void Send(size_t at, RelayId id, size_t count) {
    Side& side = sides_[at];
    if (!side.open.contains(id)) return;
    // At the total limit, a channel that is closing may be dropped without notice.
    if (side.multiplexer.waiting_bytes() + count >
        Multiplexer::kFullChannelsMax * kWaitingBytesMax) {
      side.sent_before_close.clear();
    }
    side.multiplexer.Send(id, BytesOf(id, side.open[id].sent, count));
    side.open[id].sent += count;
    for (const RelayId dropped : side.multiplexer.TakeDropped()) side.open.erase(dropped);
    LOCKD_CHECK(side.multiplexer.waiting_bytes() <=
                Multiplexer::kFullChannelsMax * kWaitingBytesMax);
  }

  void Consume(size_t at, RelayId id, size_t count_max) {
    const auto found = sides_[at].open.find(id);
    if (found == sides_[at].open.end()) return;
    const size_t count = std::min(count_max, found->second.received - found->second.consumed);
    found->second.consumed += count;
    sides_[at].multiplexer.Consume(id, count);
  }

  void Flush(size_t at) {
    Side& side = sides_[at];
    FrameDecoder decoder(Multiplexer::kFrameBytesMax);
    decoder.Feed(side.multiplexer.Flush());
    for (FrameView view; decoder.Next(&view) == FrameDecoder::Result::kFrame;) {
      Frame frame{.payload = std::string(view.payload)};
      pb::TrunkBatch batch;
      LOCKD_CHECK(batch.ParseFromString(frame.payload));
      for (const pb::ChannelPart& part : batch.parts()) {
        LOCKD_CHECK(part.is_bulk() || part.data().size() <= Multiplexer::kPromptBytesMax);
        if (part.is_bulk()) frame.bulk_bytes += part.data().size();
      }
      side.bulk_on_wire += frame.bulk_bytes;
      side.wire.push_back(std::move(frame));
    }
    LOCKD_CHECK(decoder.status().ok(), decoder.status().message());
    LOCKD_CHECK(side.bulk_on_wire <= Multiplexer::kTrunkWindowBytes);
  }

  // Returns false if the wire from this side is empty.
  bool Deliver(size_t from) {
    Side& sender = sides_[from];
    Side& receiver = sides_[1 - from];
    if (sender.wire.empty()) return false;
    const auto arrivals = receiver.multiplexer.Receive(sender.wire.front().payload);
    sender.bulk_on_wire -= sender.wire.front().bulk_bytes;
    sender.wire.pop_front();
    LOCKD_CHECK(arrivals.ok(), arrivals.status().message());
    for (const Multiplexer::Arrival& arrival : *arrivals) {
      LOCKD_CHECK(receiver.open.contains(arrival.channel) != arrival.opens);
      Stream& stream = receiver.open[arrival.channel];
      LOCKD_CHECK(arrival.data == BytesOf(arrival.channel, stream.received, arrival.data.size()));
      stream.received += arrival.data.size();
      LOCKD_CHECK(stream.received - stream.consumed <= Multiplexer::kChannelWindowBytes);
      if (!arrival.closes) continue;
      const auto closed = sender.sent_before_close.find(arrival.channel);
      LOCKD_CHECK(closed == sender.sent_before_close.end() || closed->second == stream.received,
                  "a close has overtaken bytes");
      receiver.open.erase(arrival.channel);
    }
    return true;
  }

  std::array<Side, 2> sides_{Side{{Multiplexer::End::kDialer, kWaitingBytesMax}},
                             Side{{Multiplexer::End::kAcceptor, kWaitingBytesMax}}};
  uint64_t last_id_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_TESTS_SERVER_NODE_TRUNKS_TRUNK_MODEL_H_
