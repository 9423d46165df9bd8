// One name, several addresses: the first node that answers is the connection.
#include "client/net/connection.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <cstring>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "absl/status/status.h"

namespace lockd::client {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// Accepts, and answers each byte that comes with its own name; without one it never says a word.
class Answerer {
 public:
  Answerer(asio::io_context& context, std::string name)
      : acceptor_(context, tcp::endpoint(asio::ip::address_v4::loopback(), 0)),
        socket_(context),
        name_(std::move(name)) {
    acceptor_.async_accept(socket_, [this](const error_code& error) {
      if (!error) Read();
    });
  }
  [[nodiscard]] tcp::endpoint endpoint() const { return acceptor_.local_endpoint(); }
  [[nodiscard]] const std::string& heard() const { return heard_; }

 private:
  void Read() {
    socket_.async_read_some(asio::buffer(buffer_), [this](const error_code& error, size_t count) {
      if (error) return;
      heard_.append(buffer_.data(), count);
      if (!name_.empty()) asio::write(socket_, asio::buffer(name_));
      Read();
    });
  }

  tcp::acceptor acceptor_;
  tcp::socket socket_;
  const std::string name_;
  std::string heard_;
  std::array<char, 64> buffer_{};
};

class ConnectionTest : public ::testing::Test, public Connection::Listener {
 protected:
  void OnConnected(Connection& connection) override {
    ++connected_;
    connection.Send("hello");
  }
  void OnBytes(Connection&, absl::string_view bytes) override {
    received_ += std::string(bytes);
    context_.stop();
  }
  void OnClosed(Connection&) override {
    ++closed_;
    context_.stop();
  }

  // An address where nobody listens.
  tcp::endpoint Nobody() {
    tcp::acceptor acceptor(context_, tcp::endpoint(asio::ip::address_v4::loopback(), 0));
    return acceptor.local_endpoint();
  }
  // Until the first bytes come, or the connection has failed.
  std::shared_ptr<Connection> Dial(std::vector<tcp::endpoint> addresses, LinkId link = LinkId{1}) {
    auto connection = std::make_shared<Connection>(Loop(context_.get_executor()), this, link);
    connection->Dial(std::move(addresses));
    context_.run_for(std::chrono::seconds(10));
    return connection;
  }

  asio::io_context context_;
  int connected_ = 0;
  int closed_ = 0;
  std::string received_;
};

// As every error does that the loop hands to a blocking call. See tsan_suppressions.txt.
TEST(Status, IsFreedByTheThreadThatHasItLast) {
  std::atomic<bool> is_dropped = false;  // relaxed: it must not be what orders the two
  std::optional<absl::Status> status = absl::UnavailableError(std::string(100, 'x'));
  const std::jthread other([&is_dropped, copy = *status] {
    while (!is_dropped.load(std::memory_order_relaxed)) std::this_thread::yield();
  });
  EXPECT_EQ(std::string(status->message()), std::string(100, 'x'));
  status.reset();
  is_dropped.store(true, std::memory_order_relaxed);
}

TEST(DialQueue, BeginsInOrderWhatIsStillWantedAndLetsOthersInBetween) {
  boost::asio::io_context context;
  const client::Loop loop(context.get_executor());
  std::string order;
  std::vector<client::DialQueue::Start> starts;
  for (char name = 'a'; name <= 'k'; ++name) {
    starts.push_back(loop.dials->Add(
        [&, name] {
          order += name;
          boost::asio::post(loop.strand, [&order] { order += '.'; });
        },
        /*is_continuation=*/name == 'd'));
  }
  starts[1] = nullptr;
  context.run();
  EXPECT_EQ(order, "dacefghi........jk..");
}

TEST_F(ConnectionTest, TakesTheFirstAddressWhenItAnswers) {
  Answerer first(context_, "first");
  Answerer second(context_, "second");
  Dial({first.endpoint(), second.endpoint()})->Close();
  EXPECT_EQ(received_, "first");
  EXPECT_EQ(second.heard(), "");
}

// The first address may belong to a node that answers but knows no leader.
TEST_F(ConnectionTest, TheNextDialBeginsAtTheNextAddress) {
  Answerer first(context_, "first");
  Answerer second(context_, "second");
  Dial({first.endpoint(), second.endpoint()}, LinkId{2})->Close();
  EXPECT_EQ(received_, "second");
}

TEST_F(ConnectionTest, TakesTheNextAddressWhenTheFirstRefuses) {
  Answerer second(context_, "second");
  Dial({Nobody(), second.endpoint()})->Close();
  EXPECT_EQ(received_, "second");
  EXPECT_EQ(connected_, 1);
}

TEST_F(ConnectionTest, TakesTheNextAddressWhenTheFirstAcceptsAndIsSilent) {
  Answerer silent(context_, "");
  Answerer second(context_, "second");
  const std::shared_ptr<Connection> connection = Dial({silent.endpoint(), second.endpoint()});
  EXPECT_EQ(received_, "second");
  EXPECT_EQ(connected_, 1);
  EXPECT_EQ(silent.heard(), "hello");
  // From here on there is one connection.
  context_.restart();
  connection->Send("again");
  context_.run_for(std::chrono::seconds(10));
  EXPECT_EQ(received_, "secondsecond");
  EXPECT_EQ(second.heard(), "helloagain");
  EXPECT_EQ(silent.heard(), "hello");
  EXPECT_EQ(closed_, 0);
  connection->Close();
}

TEST_F(ConnectionTest, FailsOnceWhenNoAddressIsLeft) {
  EXPECT_EQ(Dial({Nobody(), Nobody(), Nobody()})->failure(),
            "connection refused (is lockd running there?)");
  EXPECT_EQ(connected_, 0);
  EXPECT_EQ(closed_, 1);
}

TEST_F(ConnectionTest, IsNotLeftOpenForProgramsThatThisOneStarts) {
  Answerer node(context_, "node");
  const std::shared_ptr<Connection> connection = Dial({node.endpoint()});
  size_t sockets = 0;
  for (int fd = 0; fd < 256; ++fd) {
    sockaddr_storage peer{};
    socklen_t size = sizeof(peer);
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
    tcp::endpoint endpoint;
    std::memcpy(endpoint.data(), &peer, std::min<size_t>(size, endpoint.capacity()));
    if (endpoint != node.endpoint()) continue;
    ++sockets;
    EXPECT_NE(fcntl(fd, F_GETFD) & FD_CLOEXEC, 0);
  }
  EXPECT_EQ(sockets, 1u);
  connection->Close();
}

// One endpoint's name hangs in DNS: the others are dialled meanwhile, and the end of the loop does
// not wait for the look-up.
TEST_F(ConnectionTest, ANameThatHangsHoldsUpNobody) {
  std::promise<void> never;
  Loop loop(context_.get_executor());
  loop.names = std::make_shared<net::Names>(
      [hangs = never.get_future().share()](const std::string&, net::Names::Addresses*) {
        hangs.wait();
        return error_code();
      });
  const auto hanging = std::make_shared<Connection>(loop, this);
  hanging->Dial("hangs.test:1");
  Answerer node(context_, "node");
  const auto other = std::make_shared<Connection>(loop, this);
  other->Dial("127.0.0.1:" + std::to_string(node.endpoint().port()));
  context_.run_for(std::chrono::seconds(10));
  EXPECT_EQ(received_, "node");
  EXPECT_EQ(closed_, 0);
  hanging->Close();
  other->Close();
  never.set_value();
}

}  // namespace
}  // namespace lockd::client
