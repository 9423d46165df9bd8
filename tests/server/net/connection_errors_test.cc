// On each port, an exception closes its connection, and the port continues. The tests of
// FrameConnection cover the frames of the client port and the peer port.
#include "server/net/connection_errors.h"

#include <gmock/gmock.h>

#include <atomic>
#include <boost/asio/read.hpp>
#include <memory>
#include <stdexcept>
#include <string>

#include "gtest/gtest.h"
#include "server/api/api_port.h"
#include "server/http/http_port.h"
#include "server/net/handshakes.h"
#include "server/net/listener.h"
#include "tests/server/net/loop_fixture.h"

namespace lockd::net {
namespace {

using boost::asio::ip::tcp;
using ::testing::StartsWith;

class ConnectionErrors : public LoopTest {
 protected:
  static constexpr char kRequest[] =
      "GET /nothing HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

  void ThrowOnce() {
    if (!has_thrown_.exchange(true)) throw std::length_error("thrown by the test");
  }
  // Returns all that the port sends before it closes the connection.
  std::string Exchange(const Listener& port) {
    tcp::socket socket(io_);
    socket.connect(port.endpoint());
    std::string response;
    boost::system::error_code ignored;
    boost::asio::write(socket, boost::asio::buffer(std::string(kRequest)), ignored);
    boost::asio::read(socket, boost::asio::dynamic_buffer(response), ignored);
    return response;
  }

 private:
  std::atomic<bool> has_thrown_ = false;
};

TEST_F(ConnectionErrors, WhileAConnectionIsAccepted) {
  Listener listener(&io_);
  ASSERT_TRUE(listener.Open({"127.0.0.1", 0}).ok());
  int accepted = 0;
  listener.Start([&](tcp::socket) {
    ThrowOnce();
    ++accepted;
  });
  const FarEnd first(&io_, listener.endpoint());
  const FarEnd second(&io_, listener.endpoint());
  ASSERT_TRUE(RunUntil([&] { return first.is_over() && second.is_over(); }));
  EXPECT_EQ(accepted, 1);
}

TEST_F(ConnectionErrors, AtTheEndOfAHandshake) {
  const auto ignore = [](const node::NodeNote&) {};
  const TlsIdentity identity(&io_, {}, ignore);
  const auto open_sockets = std::make_shared<size_t>(0);
  Handshakes handshakes(&identity, {}, open_sockets, ignore);
  tcp::acceptor acceptor(io_, {boost::asio::ip::address_v4::loopback(), 0});
  int admitted = 0;
  for (int i = 0; i < 2; ++i) {
    FarEnd client(&io_, acceptor.local_endpoint());
    handshakes.Accept(acceptor.accept(), {}, [&](const SecuredSocket&) {
      ThrowOnce();
      ++admitted;
    });
    client.Send(ClientHelloFrame());
    ASSERT_TRUE(RunUntil([&] { return client.is_over(); }));
  }
  EXPECT_EQ(admitted, 1);
  EXPECT_EQ(*open_sockets, 0u);
}

TEST_F(ConnectionErrors, OnTheHttpPort) {
  const auto tls_context = [this] {
    ThrowOnce();
    return std::shared_ptr<tls::TlsContext>();
  };
  http::HttpPort port(&io_, [](const auto&, auto, const auto&, const auto&) {},
                      {.tls_context = tls_context});
  ASSERT_TRUE(port.Listen({"127.0.0.1", 0}).ok());
  port.Start();
  EXPECT_EQ(Exchange(port.listener()), "");
  EXPECT_THAT(Exchange(port.listener()), StartsWith("HTTP/1.1 404"));
}

TEST_F(ConnectionErrors, OnTheApiPort) {
  http::ApiMetrics metrics;
  InnerClient client(nullptr, [] {});  // The loop does not run, so no request reaches a node.
  api::ApiPort port(&io_, {.metrics = &metrics, .warn = [this](const auto&) { ThrowOnce(); }});
  ASSERT_TRUE(port.Listen({"127.0.0.1", 0}).ok());
  port.Start(&client);
  EXPECT_EQ(Exchange(port.listener()), "");
  EXPECT_THAT(Exchange(port.listener()), StartsWith("HTTP/1.1 404"));
}

TEST(ConnectionErrorsDeathTest, ALackOfMemoryEndsTheProcess) {
  EXPECT_DEATH((void)TryForConnection([] { throw std::bad_alloc(); }), "");
}

}  // namespace
}  // namespace lockd::net
