// PeerTransport between a node and a peer that is a bare socket, on the loopback interface.
#include "server/net/peer_transport.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/frame_decoder.h"
#include "protocol/raft.pb.h"
#include "server/net/node_runner.h"

namespace lockd::net {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::chrono::seconds kLinkTimeout{20};

class Transport : public testing::Test {
 protected:
  node::NodeOptions Options() {
    node::NodeOptions options;
    options.node_id = NodeId{1};
    options.cluster_name = "test";
    options.incarnation = Incarnation{1};
    for (uint64_t id = 1; id <= 2; ++id) {
      options.bootstrap_members.push_back(
          {.node_id = NodeId{id},
           .peer_address = HostPort{"127.0.0.1", peer_.local_endpoint().port()}.ToString(),
           .client_address = "nowhere:1",
           .incarnation = {}});
    }
    return options;
  }

  void Turn() {
    node_.OnTime(NodeRunner::Now(), WallTime(0));
    node::NodeActions actions = node_.TakeActions();
    for (const node::PeerOutput& output : actions.peers) transport_.Carry(output);
    for (const node::PeerDial& dial : actions.dials) {
      ++dials_;
      transport_.Dial(dial);
    }
    wakeup_ = actions.next_wakeup;
  }
  void RunUntil(const std::function<bool()>& condition) {
    const auto end = std::chrono::steady_clock::now() + kLinkTimeout;
    while (!condition()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end);
      Turn();
      io_.restart();
      io_.run_one_for(std::clamp(std::chrono::nanoseconds(wakeup_ - NodeRunner::Now()),
                                 std::chrono::nanoseconds(0),
                                 std::chrono::nanoseconds(kLinkTimeout)));
    }
  }
  // The peer's end of the next link that the node dials.
  tcp::socket AwaitLink() {
    tcp::socket link(io_);
    bool is_there = false;
    peer_.async_accept(link, [&](error_code error) { is_there = !error; });
    RunUntil([&] { return is_there; });
    return link;
  }

  asio::io_context io_;
  tcp::acceptor peer_{io_, {asio::ip::address_v4::loopback(), 0}};
  node::Node node_{Options(), {}, NodeRunner::Now()};
  std::vector<char> read_buffer_ = std::vector<char>(1'000);
  PeerTransport transport_{&io_,
                           {.connection = {.output_bytes_max = 10'000, .silence_ms_max = 60'000}},
                           &node_,
                           &read_buffer_,
                           [] {}};
  LocalTime wakeup_;
  int dials_ = 0;
};

TEST_F(Transport, SaysHelloToThePeerThatTheNodeDials) {
  tcp::socket link = AwaitLink();
  std::string bytes(kHelloFrameBytesMax, 0);
  size_t count = 0;
  link.async_read_some(asio::buffer(bytes), [&](error_code, size_t read) { count = read; });
  RunUntil([&] { return count > 0; });
  FrameDecoder decoder(kHelloFrameBytesMax);
  decoder.Feed(bytes.substr(0, count));
  FrameView frame;
  ASSERT_EQ(decoder.Next(&frame), FrameDecoder::Result::kFrame);
  pb::PeerHello hello;
  ASSERT_TRUE(hello.ParseFromString(std::string(frame.payload)));
  EXPECT_EQ(hello.node_id(), 1u);
  EXPECT_EQ(hello.to_node_id(), 2u);
}

TEST_F(Transport, TellsTheNodeOfABrokenLink) {
  AwaitLink().close();
  AwaitLink();  // the node has noticed, and dials again
  EXPECT_EQ(dials_, 2);
}

TEST_F(Transport, TellsTheNodeOfARefusal) {
  const tcp::endpoint address = peer_.local_endpoint();
  peer_.close();
  RunUntil([&] { return dials_ == 3; });
  peer_ = tcp::acceptor(io_, address);
  AwaitLink();
}

TEST_F(Transport, ResetsALinkThatThePeerDoesNotRead) {
  const tcp::socket link = AwaitLink();
  RunUntil([&] { return dials_ == 1; });
  // More than the socket buffers of both sides hold.
  const std::string much(64 * 1024 * 1024, 'x');
  transport_.Carry({.link = node::PeerLinkId(1), .bytes = much, .close = false});
  AwaitLink();
  EXPECT_EQ(dials_, 2);
}

}  // namespace
}  // namespace lockd::net
