// The multiplexer of a trunk.
//
//   input: u8 mode | choices of TrunkModel, or batches with lengths
//
// What must hold: two multiplexers keep the promises of TrunkModel. One that receives any bytes never
// crashes, delivers no more than a window for a channel, and sends only frames that can be decoded.
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/check.h"
#include "protocol/frame_decoder.h"
#include "server/node/trunks/multiplexer.h"
#include "tests/fuzz/choices.h"
#include "tests/server/node/trunks/trunk_model.h"

namespace lockd::node {
namespace {

void ReceiveAnyBytes(Multiplexer::End end, Choices& choices) {
  Multiplexer multiplexer(end, TrunkModel::kWaitingBytesMax);
  if (end == Multiplexer::End::kDialer) {
    for (uint64_t id = 1; id <= 3; ++id) multiplexer.Open(RelayId{id});
  }
  std::map<RelayId, size_t> buffered;
  while (!choices.AtEnd()) {
    multiplexer.Send(RelayId{choices.Below(4)}, std::string(choices.Below(256) * 400, 'x'));
    FrameDecoder decoder(Multiplexer::kFrameBytesMax);
    decoder.Feed(multiplexer.Flush());
    FrameView frame;
    while (decoder.Next(&frame) == FrameDecoder::Result::kFrame) continue;
    LOCKD_CHECK(decoder.status().ok() && decoder.buffered_bytes() == 0);

    const auto arrivals = multiplexer.Receive(choices.Bytes(choices.Below(256)));
    if (!arrivals.ok()) return;
    for (const Multiplexer::Arrival& arrival : *arrivals) {
      LOCKD_CHECK(!arrival.opens || end == Multiplexer::End::kAcceptor);
      if (arrival.opens) buffered[arrival.channel] = 0;
      buffered[arrival.channel] += arrival.data.size();
      LOCKD_CHECK(buffered[arrival.channel] <= Multiplexer::kChannelWindowBytes);
    }
  }
}

}  // namespace
}  // namespace lockd::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using End = lockd::node::Multiplexer::End;
  lockd::Choices choices(absl::string_view(reinterpret_cast<const char*>(data), size));
  const uint64_t mode = choices.Below(3);
  if (mode == 0) {
    lockd::node::TrunkModel().Run(choices);
  } else {
    lockd::node::ReceiveAnyBytes(mode == 1 ? End::kDialer : End::kAcceptor, choices);
  }
  return 0;
}
