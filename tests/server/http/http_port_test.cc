// HttpPort with real connections. The loop is the test's own thread.
#include "server/http/http_port.h"

#include <gmock/gmock.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/client_messages.h"

namespace lockd::http {
namespace {

using boost::asio::ip::tcp;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class HttpPortTest : public ::testing::Test {
 protected:
  void Start(const HttpPortOptions& options = {}) {
    port_.emplace(
        &loop_, [](const node::Credentials&, Opcode, const std::string&, const auto&) {}, options);
    ASSERT_TRUE(port_->Listen({"127.0.0.1", 0}).ok());
    port_->Start();
  }
  tcp::socket Connect() {
    tcp::socket socket(clients_);
    socket.connect({boost::asio::ip::address_v4::loopback(), port_->listener().port()});
    return socket;
  }
  // Returns everything received until the server closes the connection.
  static std::string ReadAll(tcp::socket& socket) {
    std::string text;
    boost::system::error_code error;
    boost::asio::read(socket, boost::asio::dynamic_buffer(text), error);
    return text;
  }
  std::string Exchange(const std::string& request) {
    tcp::socket socket = Connect();
    boost::asio::write(socket, boost::asio::buffer(request));
    return ReadAll(socket);
  }

  boost::asio::io_context loop_;
  boost::asio::io_context clients_;
  std::optional<HttpPort> port_;
};

TEST_F(HttpPortTest, AnswersRequestAfterRequestOnOneConnection) {
  Start();
  const std::string text = Exchange(
      "GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\nGET /page.js HTTP/1.1\r\nHost: localhost\r\n"
      "Connection: close\r\n\r\n");
  EXPECT_THAT(text, StartsWith("HTTP/1.1 404 Not Found\r\n"));
  EXPECT_THAT(text, HasSubstr("HTTP/1.1 200 OK\r\nContent-Type: text/javascript"));
  EXPECT_THAT(text, HasSubstr("Content-Security-Policy: default-src 'none'"));
}

TEST_F(HttpPortTest, AHeadHasTheHeaderAlone) {
  Start();
  const std::string text =
      Exchange("HEAD / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  EXPECT_THAT(text, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(text, ::testing::EndsWith("\r\n\r\n"));
  EXPECT_THAT(text, ::testing::Not(HasSubstr("Content-Length: 0")));
}

TEST_F(HttpPortTest, ChangesNothingAndSaysSo) {
  Start();
  const std::string text =
      Exchange("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nabc");
  EXPECT_THAT(text, StartsWith("HTTP/1.1 405 Method Not Allowed\r\n"));
  EXPECT_THAT(text, HasSubstr("Allow: GET, HEAD, OPTIONS\r\n"));
}

TEST_F(HttpPortTest, RefusesWhatIsNoRequest) {
  Start();
  EXPECT_THAT(Exchange("hello\r\n\r\n"), StartsWith("HTTP/1.1 400 Bad Request\r\n"));
  EXPECT_THAT(Exchange("GET /" + std::string(20'000, 'a') + " HTTP/1.1\r\n"),
              HasSubstr("the request is too large"));
}

TEST_F(HttpPortTest, TellsOneConnectionTooManyToComeLater) {
  Start({.connections_max = 1, .refused_max = 1});
  tcp::socket first = Connect();
  const std::string request = "GET /page.css HTTP/1.1\r\nHost: localhost\r\n\r\n";
  boost::asio::write(first, boost::asio::buffer(request));
  std::string head(12, ' ');
  boost::asio::read(first, boost::asio::buffer(head));
  EXPECT_EQ(head, "HTTP/1.1 200");
  EXPECT_THAT(Exchange(request), StartsWith("HTTP/1.1 503 Service Unavailable\r\n"));
}

TEST_F(HttpPortTest, AConnectionThatAsksNothingIsClosed) {
  Start({.connection = {.timeout = std::chrono::milliseconds(1)}});
  tcp::socket socket = Connect();
  EXPECT_EQ(ReadAll(socket), "");
}

}  // namespace
}  // namespace lockd::http
