// FrameConnection on the loopback interface; of some connections the other machine has vanished.
#include "server/net/frame_connection.h"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/net/loop_fixture.h"
#include "tests/server/net/vanish.h"

namespace lockd::net {
namespace {

using boost::asio::ip::tcp;

// Both ends of one connection.
struct Pair {
  explicit Pair(boost::asio::io_context* io) : near(*io), far(*io) {
    tcp::acceptor acceptor(*io, {boost::asio::ip::address_v4::loopback(), 0});
    near.connect(acceptor.local_endpoint());
    acceptor.accept(far);
  }
  tcp::socket near;
  tcp::socket far;
};

class Connections : public LoopTest, public FrameConnectionHandler {
 protected:
  std::shared_ptr<FrameConnection> Open(uint64_t id, tcp::socket socket, int64_t silence_ms_max) {
    auto connection = std::make_shared<FrameConnection>(
        std::move(socket), id,
        ConnectionLimits{.output_bytes_max = 1'000, .silence_ms_max = silence_ms_max},
        &read_buffer_, this, open_sockets_);
    connection->Start();
    return connection;
  }
  bool RunUntilClosed(uint64_t id) {
    return RunUntil([this, id] { return closed_.contains(id); });
  }

  std::set<uint64_t> closed_;
  std::vector<std::string> payloads_;
  int partials_ = 0;
  size_t frames_admitted_ = SIZE_MAX;
  size_t pauses_ = 0;

 private:
  void OnConnectionFrame(FrameConnection&, const FrameView& frame) override {
    if (frame.payload == "throw") throw std::out_of_range("thrown by the test");
    payloads_.emplace_back(frame.payload);
  }
  void OnConnectionPartial(FrameConnection&) override { ++partials_; }
  void OnConnectionGarbage(FrameConnection&, const absl::Status&) override {}
  void OnConnectionClosed(FrameConnection& connection) override { closed_.insert(connection.id()); }
  size_t FrameBytesMax(FrameConnection&) override { return kHelloFrameBytesMax; }
  bool AdmitsInput(FrameConnection&) override {
    if (payloads_.size() < frames_admitted_) return true;
    ++pauses_;
    return false;
  }

  std::vector<char> read_buffer_ = std::vector<char>(1'000);
  std::shared_ptr<size_t> open_sockets_ = std::make_shared<size_t>(0);
};

TEST_F(Connections, DeliverFramesHoweverTheyAreCut) {
  Pair pair(&io_);
  const auto connection = Open(1, std::move(pair.near), 60'000);
  std::string bytes;
  AppendFrame(bytes, {}, "first");
  AppendFrame(bytes, {}, "second");
  const size_t cut = bytes.size() - 3;
  boost::asio::write(pair.far, boost::asio::buffer(bytes.data(), cut));
  ASSERT_TRUE(RunUntil([this] { return partials_ > 0; }));
  EXPECT_EQ(payloads_, std::vector<std::string>{"first"});
  boost::asio::write(pair.far, boost::asio::buffer(bytes.data() + cut, bytes.size() - cut));
  ASSERT_TRUE(RunUntil([this] { return payloads_.size() == 2; }));
  EXPECT_EQ(payloads_.back(), "second");
}

TEST_F(Connections, ThatArePausedLoseNoFrameAndEndAfterTheLast) {
  Pair pair(&io_);
  const auto connection = Open(1, std::move(pair.near), 60'000);
  std::string bytes;
  for (const char* const payload : {"1", "2", "3"}) AppendFrame(bytes, {}, payload);
  boost::asio::write(pair.far, boost::asio::buffer(bytes));
  pair.far.close();
  for (frames_admitted_ = 0; frames_admitted_ <= 3; ++frames_admitted_) {
    connection->Resume();
    ASSERT_TRUE(RunUntil([this] { return pauses_ > frames_admitted_; }));
    EXPECT_EQ(payloads_.size(), frames_admitted_);
    EXPECT_TRUE(closed_.empty());
  }
  connection->Resume();
  EXPECT_TRUE(RunUntilClosed(1));
}

TEST_F(Connections, WhoseHandlerThrowsAreClosed) {
  std::string bytes;
  for (const char* const payload : {"before", "throw", "after"}) AppendFrame(bytes, {}, payload);
  Pair direct(&io_);
  Pair paused(&io_);
  const auto first = Open(1, std::move(direct.near), 60'000);
  const auto second = Open(2, std::move(paused.near), 60'000);
  boost::asio::write(direct.far, boost::asio::buffer(bytes));
  ASSERT_TRUE(RunUntilClosed(1));

  frames_admitted_ = 2;
  boost::asio::write(paused.far, boost::asio::buffer(bytes));
  ASSERT_TRUE(RunUntil([this] { return pauses_ > 0; }));
  EXPECT_FALSE(closed_.contains(2));
  frames_admitted_ = SIZE_MAX;
  second->Resume();
  EXPECT_TRUE(closed_.contains(2));
  EXPECT_EQ(payloads_, (std::vector<std::string>{"before", "before"}));
}

TEST_F(Connections, OfSlowReadersAreDropped) {
  Pair pair(&io_);
  const auto connection = Open(1, std::move(pair.near), 60'000);
  EXPECT_TRUE(connection->Send("a little"));
  EXPECT_FALSE(connection->Send(std::string(64 * 1024 * 1024, 'x')));
  EXPECT_FALSE(connection->Send("more"));
}

// A close with unread input resets a connection, and what was sent last is lost with it.
TEST_F(Connections, EndBehindWhatWasSentLast) {
  Pair pair(&io_);
  const auto connection = Open(1, std::move(pair.near), 60'000);
  boost::asio::write(pair.far, boost::asio::buffer("nobody reads this", 17));
  ASSERT_TRUE(connection->Send("the reason"));
  connection->CloseWhenSent();
  std::string read;
  bool is_over = false;
  boost::asio::async_read(pair.far, boost::asio::dynamic_buffer(read),
                          [&](boost::system::error_code error, size_t) {
                            EXPECT_EQ(error, boost::asio::error::eof);
                            is_over = true;
                          });
  ASSERT_TRUE(RunUntil([&] { return is_over; }));
  EXPECT_EQ(read, "the reason");
}

TEST_F(Connections, AreGivenUpWhenNothingThatWasSentIsAcknowledged) {
  Pair pair(&io_);
  const auto connection = Open(1, std::move(pair.near), 200);
  Vanish(pair.far);
  ASSERT_TRUE(connection->Send("heartbeat"));
  EXPECT_TRUE(RunUntilClosed(1));
}

TEST_F(Connections, ThatAreIdleAreGivenUpOnlyWhenTheOtherMachineIsGone) {
  Pair healthy(&io_);
  Pair lost(&io_);
  const auto to_healthy = Open(2, std::move(healthy.near), 1'000);
  const auto to_lost = Open(1, std::move(lost.near), 1'000);
  Vanish(lost.far);
  // The other program need not say anything: its machine answers the probes.
  EXPECT_TRUE(RunUntilClosed(1));
  EXPECT_FALSE(closed_.contains(2));
}

}  // namespace
}  // namespace lockd::net
