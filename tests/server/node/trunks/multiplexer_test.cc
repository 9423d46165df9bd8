#include "server/node/trunks/multiplexer.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "protocol/frame_decoder.h"
#include "tests/server/node/trunks/trunk_model.h"

namespace lockd::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr size_t kKiB = 1024;
constexpr size_t kWindow = Multiplexer::kChannelWindowBytes;

struct Delivered {
  std::map<uint64_t, size_t> bytes;  // by channel
  std::set<uint64_t> closed;
  size_t frames = 0;
  size_t total = 0;
};

class Multiplexers : public ::testing::Test {
 protected:
  static Delivered Pass(Multiplexer& from, Multiplexer& to) {
    Delivered delivered;
    FrameDecoder decoder(Multiplexer::kFrameBytesMax);
    decoder.Feed(from.Flush());
    for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;
         ++delivered.frames) {
      const auto arrivals = to.Receive(frame.payload);
      for (const Multiplexer::Arrival& arrival : arrivals.value()) {
        delivered.bytes[arrival.channel.value()] += arrival.data.size();
        delivered.total += arrival.data.size();
        if (arrival.closes) delivered.closed.insert(arrival.channel.value());
      }
    }
    return delivered;
  }
  Delivered Up() { return Pass(dialer_, acceptor_); }
  Delivered Down() { return Pass(acceptor_, dialer_); }
  void Send(uint64_t id, size_t bytes) {
    if (opened_.insert(id).second) dialer_.Open(RelayId{id});
    dialer_.Send(RelayId{id}, std::string(bytes, 'x'));
  }

  Multiplexer dialer_{Multiplexer::End::kDialer, 1024 * kKiB};
  Multiplexer acceptor_{Multiplexer::End::kAcceptor, 1024 * kKiB};
  std::set<uint64_t> opened_;
};

TEST_F(Multiplexers, SendSmallMessagesOfManyChannelsInOneFrameThatNeedsNoReply) {
  for (uint64_t id = 1; id <= 100; ++id) Send(id, 100);
  const Delivered up = Up();
  EXPECT_EQ(up.frames, 1u);
  EXPECT_EQ(up.total, 10'000u);
  for (uint64_t id = 1; id <= 100; ++id) acceptor_.Consume(RelayId{id}, 100);
  EXPECT_EQ(Down().frames, 0u);
}

TEST_F(Multiplexers, StopAChannelAtItsWindowUntilItsBytesAreConsumed) {
  Send(1, 500 * kKiB);
  EXPECT_EQ(Up().total, kWindow);
  Down();
  Send(2, 10 * kKiB);
  EXPECT_THAT(Up().bytes, ElementsAre(std::pair(2u, 10 * kKiB)));
  acceptor_.Consume(RelayId{1}, 30 * kKiB);
  Down();
  EXPECT_EQ(Up().total, 30 * kKiB);
}

TEST_F(Multiplexers, SendARenewalWhileBulkFillsTheTrunk) {
  for (uint64_t id = 1; id <= 50; ++id) Send(id, 100 * kKiB);
  EXPECT_EQ(Up().total, Multiplexer::kTrunkWindowBytes);
  for (int renewal = 0; renewal < 1'000; ++renewal) {
    Send(99, 100);
    ASSERT_THAT(Up().bytes, ::testing::Contains(std::pair(99u, 100u))) << renewal;
    acceptor_.Consume(RelayId{99}, 100);
    if (renewal % 30 == 29) Down();
  }
}

TEST_F(Multiplexers, LetBulkChannelsTakeTurns) {
  for (uint64_t id = 1; id <= 32; ++id) Send(id, 100 * kKiB);
  const Delivered first = Up();
  Down();
  const Delivered second = Up();
  for (uint64_t id = 1; id <= 32; ++id) {
    EXPECT_EQ((id <= 16 ? first : second).bytes.at(id), Multiplexer::kSliceBytesMax);
  }
}

TEST_F(Multiplexers, GetTheTrunksWindowBackFromClosedChannels) {
  for (uint64_t id = 1; id <= 20; ++id) {
    Send(id, 1);
    Up();
    acceptor_.Close(RelayId{id});
    Send(id, 64 * kKiB);
    EXPECT_EQ(Up().total, 0u);
    EXPECT_THAT(Down().closed, ElementsAre(id));
  }
  Send(99, 64 * kKiB);
  EXPECT_EQ(Up().total, 64 * kKiB);
}

TEST_F(Multiplexers, CloseAChannelAfterItsWaitingBytes) {
  Send(1, 1);
  Send(2, 1);
  Up();
  Send(1, 100);
  Send(2, 100 * kKiB);
  Send(3, 100);  // The other end never learns of it.
  for (uint64_t id = 1; id <= 3; ++id) dialer_.Close(RelayId{id});
  const Delivered first = Up();
  EXPECT_THAT(first.closed, ElementsAre(1u));
  acceptor_.Consume(RelayId{2}, first.bytes.at(2));
  Down();
  const Delivered second = Up();
  EXPECT_THAT(second.closed, ElementsAre(2u));
  EXPECT_EQ(first.total + second.total, 100 + 100 * kKiB);
  EXPECT_EQ(dialer_.waiting_bytes() + dialer_.channel_count() + acceptor_.channel_count(), 0u);
}

TEST_F(Multiplexers, FinishIfBothEndsCloseWithFullWindows) {
  Send(1, 500 * kKiB);
  Up();
  acceptor_.Send(RelayId{1}, std::string(500 * kKiB, 'y'));
  Down();
  dialer_.Close(RelayId{1});
  acceptor_.Close(RelayId{1});
  for (int round = 0; round < 10; ++round) EXPECT_EQ(Up().total + Down().total, 0u);
  EXPECT_EQ(dialer_.channel_count() + acceptor_.channel_count(), 0u);
}

TEST_F(Multiplexers, SendOneLargeMessageOfAQuietChannelAheadOfAFlood) {
  const auto round_trip = [this] {
    Delivered up = Up();
    for (const auto& [id, bytes] : up.bytes) acceptor_.Consume(RelayId{id}, bytes);
    Down();
    return up;
  };
  for (uint64_t id = 1; id <= 30; ++id) Send(id, 500 * kKiB);
  for (int round = 0; round < 25; ++round) round_trip();
  Send(99, 64 * kKiB);
  EXPECT_EQ(round_trip().bytes[99], 64 * kKiB);

  // Nor can a stream of new channels starve the busy ones.
  size_t served = 0;
  for (uint64_t id = 100; id < 400;) {
    for (int each = 0; each < 4; ++each) Send(id++, 64 * kKiB);
    served += round_trip().bytes[1];
  }
  EXPECT_GT(served, Multiplexer::kSliceBytesMax);
}

TEST_F(Multiplexers, DropOnlyTheChannelThatHasTooMuchWaiting) {
  Send(1, 1024 * kKiB + kWindow);
  Send(2, 1);
  Up();
  EXPECT_THAT(dialer_.TakeDropped(), ElementsAre());
  Send(1, 1);
  EXPECT_THAT(dialer_.TakeDropped(), ElementsAre(RelayId{1}));
  EXPECT_THAT(Up().closed, ElementsAre(1u));
}

TEST_F(Multiplexers, DropTheFullestChannelIfAllTogetherHaveTooMuchWaiting) {
  for (uint64_t id = 1; id <= 32; ++id)
    Send(id, id == 7 ? 513 * kKiB : id == 8 ? 511 * kKiB : 512 * kKiB);
  EXPECT_THAT(dialer_.TakeDropped(), ElementsAre());
  Send(99, 1);
  EXPECT_THAT(dialer_.TakeDropped(), ElementsAre(RelayId{7}));
}

TEST_F(Multiplexers, AnswerAPingOnce) {
  dialer_.Ping();
  EXPECT_EQ(Up().frames, 1u);
  EXPECT_EQ(Down().frames, 1u);
  EXPECT_EQ(Up().frames + Down().frames, 0u);
}

TEST_F(Multiplexers, RejectBatchesThatBreakTheRules) {
  const auto error_of = [](Multiplexer to, const auto& change) {
    pb::TrunkBatch batch;
    pb::ChannelPart& part = *batch.add_parts();
    part.set_channel(1);
    change(batch, part);
    return std::string(to.Receive(batch.SerializeAsString()).status().message());
  };
  Send(1, 10);
  Up();
  const auto opens = [](auto&, auto& part) { part.set_opens(true); };
  EXPECT_THAT(error_of(acceptor_, opens), HasSubstr("cannot be opened"));
  EXPECT_THAT(error_of({Multiplexer::End::kDialer, 1}, opens), HasSubstr("cannot be opened"));
  EXPECT_EQ(error_of(dialer_, [](auto&, auto& part) { part.set_credit(10); }), "");
  EXPECT_THAT(error_of(dialer_, [](auto&, auto& part) { part.set_credit(11); }),
              HasSubstr("too much credit"));
  EXPECT_THAT(error_of(dialer_, [](auto& batch, auto&) { batch.set_bulk_credit(1); }),
              HasSubstr("not sent"));
  EXPECT_THAT(
      error_of(acceptor_, [](auto&, auto& part) { part.set_data(std::string(kWindow - 9, 'x')); }),
      HasSubstr("exceeded its window"));
  EXPECT_FALSE(acceptor_.Receive("\xff").ok());
}

TEST(TrunkModel, HoldsForRandomHistories) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    std::string bytes(4'000, 0);
    for (char& byte : bytes) byte = static_cast<char>(random.Below(256));
    Choices choices(bytes);
    TrunkModel().Run(choices);
    EXPECT_TRUE(choices.AtEnd());
  }
}

}  // namespace
}  // namespace lockd::node
