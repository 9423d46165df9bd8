// ClientConnections between a node and clients that are bare sockets, on the loopback interface.
#include "server/net/client_connections.h"

#include <gmock/gmock.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/socket_base.hpp>
#include <boost/asio/write.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/lock.pb.h"
#include "server/net/node_runner.h"
#include "tests/server/net/loop_fixture.h"

namespace lockd::net {
namespace {

using boost::asio::ip::tcp;
using node::ConnectionId;
using ::testing::HasSubstr;

constexpr size_t kWaitingBytesMax = 1'000'000;

// The limits of a node that admits one client.
class Clients : public LoopTest {
 protected:
  static node::NodeOptions Options() {
    node::NodeOptions options;
    options.node_id = NodeId{1};
    options.cluster_name = "test";
    options.incarnation = Incarnation{1};
    options.bootstrap_members = {{.node_id = NodeId{1},
                                  .peer_address = "nowhere:1",
                                  .client_address = "nowhere:2",
                                  .incarnation = {}}};
    options.hello_timeout_ms = 600'000;
    return options;
  }

  std::unique_ptr<FarEnd> Connect() {
    auto client = std::make_unique<FarEnd>(&io_, acceptor_.local_endpoint());
    clients_.Accept(acceptor_.accept());
    return client;
  }
  // The node has accepted this connection and received its hello.
  [[nodiscard]] bool IsGreeted(uint64_t id) const {
    return node_.ClientFrameBytesMax(ConnectionId(id)) == kClientFrameBytesMax;
  }
  void OnInput() {
    ++inputs_;
    boost::asio::post(io_, [this] { Turn(); });
  }
  void Turn() {
    clients_.ResumePaused();
    node_.OnTime(NodeRunner::Now(), WallTime(0));
    node::NodeActions actions = node_.TakeActions();
    for (const node::ClientOutput& output : actions.clients) clients_.Carry(output);
  }

  tcp::acceptor acceptor_{io_, {boost::asio::ip::address_v4::loopback(), 0}};
  node::Node node_{Options(), {}, NodeRunner::Now()};
  std::vector<char> read_buffer_ = std::vector<char>(1'000);
  int inputs_ = 0;  // how often the node received input
  ClientConnections clients_{{.connections_max = 1,
                              .lingering_max = 1,
                              .connection = {.output_bytes_max = kWaitingBytesMax}},
                             &node_,
                             &read_buffer_,
                             [this] { OnInput(); }};
};

TEST_F(Clients, AboveTheBoundAreToldWhy) {
  const auto first = Connect();
  const auto newcomer = Connect();
  newcomer->Send(ClientHelloFrame());
  ASSERT_TRUE(RunUntil([&] { return !newcomer->frames().empty(); }));
  std::string request;
  AppendFrame(request, {.opcode = Opcode::kOpenSession, .request_id = 1}, pb::OpenSessionRequest());
  newcomer->Send(request);
  ASSERT_TRUE(RunUntil([&] { return newcomer->is_over(); }));
  ASSERT_EQ(newcomer->frames().size(), 2u);
  EXPECT_EQ(newcomer->frames()[1].header.opcode, Opcode::kReason);
  const auto reason = newcomer->frames()[1].As<pb::Reason>();
  EXPECT_EQ(reason.code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  EXPECT_THAT(reason.message(), HasSubstr("at most 1 client connections"));

  first->Send(ClientHelloFrame());
  EXPECT_TRUE(RunUntil([&] { return !first->frames().empty(); }));
}

// Otherwise a client that keeps reconnecting could use up any number of sockets.
TEST_F(Clients, FarAboveTheBoundDisplaceTheOldestWithoutARequest) {
  const auto first = Connect();
  const auto displaced = Connect();
  const auto newest = Connect();
  EXPECT_EQ(*clients_.open_sockets(), 2u);
  newest->Send(ClientHelloFrame());
  ASSERT_TRUE(RunUntil([&] { return displaced->is_over() && IsGreeted(3); }));
  EXPECT_EQ(displaced->frames().size(), 1u);
}

TEST_F(Clients, AreClosedWithoutAWordIfNoneCanBeDisplaced) {
  const auto first = Connect();
  ++*clients_.open_sockets();  // a relay
  const auto untold = Connect();
  ASSERT_TRUE(RunUntil([&] { return untold->is_over(); }));
  EXPECT_TRUE(untold->frames().empty());
}

TEST_F(Clients, ThatGoMakeRoomAndAreReportedOnce) {
  const auto first = Connect();
  first->Send(ClientHelloFrame());
  ASSERT_TRUE(RunUntil([&] { return !first->frames().empty(); }));
  inputs_ = 0;
  first->Close();
  ASSERT_TRUE(RunUntil([&] { return !IsGreeted(1); }));
  io_.poll();
  EXPECT_EQ(inputs_, 1);

  const auto second = Connect();
  second->Send(ClientHelloFrame());
  ASSERT_TRUE(RunUntil([&] { return !second->frames().empty(); }));
  EXPECT_EQ(second->frames()[0].header.opcode, Opcode::kHello);
}

TEST_F(Clients, WhoDoNotReadAreDroppedAtTheBound) {
  // Both socket buffers are tiny, so the output has to queue.
  tcp::socket client(io_, tcp::v4());
  client.set_option(boost::asio::socket_base::receive_buffer_size(1));
  client.connect(acceptor_.local_endpoint());
  tcp::socket accepted = acceptor_.accept();
  accepted.set_option(boost::asio::socket_base::send_buffer_size(1));
  clients_.Accept(std::move(accepted));
  boost::asio::write(client, boost::asio::buffer(ClientHelloFrame()));
  ASSERT_TRUE(RunUntil([&] { return IsGreeted(1); }));
  io_.poll();
  inputs_ = 0;

  const std::string most(kWaitingBytesMax, 'x');
  clients_.Carry({.connection = ConnectionId(1), .bytes = most, .close = false});
  EXPECT_TRUE(IsGreeted(1));
  clients_.Carry({.connection = ConnectionId(1), .bytes = most, .close = false});
  EXPECT_FALSE(IsGreeted(1));
  EXPECT_EQ(clients_.size(), 0u);
  io_.poll();
  EXPECT_EQ(inputs_, 1);
}

TEST_F(Clients, ThatSendNoFramesAreToldWhy) {
  const auto browser = Connect();
  browser->Send("GET / HTTP/1.1\r\n\r\n");
  ASSERT_TRUE(RunUntil([&] { return browser->is_over(); }));
  ASSERT_EQ(browser->frames().size(), 1u);
  EXPECT_EQ(browser->frames()[0].As<pb::Reason>().code(), pb::ERROR_CODE_PROTOCOL);
  EXPECT_EQ(clients_.size(), 0u);
}

}  // namespace
}  // namespace lockd::net
