// Dialer against hosts with several addresses: real listeners on the loopback interface.
#include "protocol/net/dialer.h"

#include <algorithm>
#include <boost/asio/error.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/net/vanish.h"

namespace lockd::net {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr int64_t kLongMs = 30'000;

class Dialling : public testing::Test {
 protected:
  tcp::acceptor Listen() { return {io_, {asio::ip::address_v4::loopback(), 0}}; }
  // Nobody listens there.
  tcp::endpoint Refusing() { return Listen().local_endpoint(); }
  std::shared_ptr<Dialer> MakeDialer(int64_t timeout_ms) {
    DialOptions options;
    options.timeout = std::chrono::milliseconds(timeout_ms);
    return std::make_shared<Dialer>(io_.get_executor(), std::make_shared<Names>(), options);
  }
  void Dial(std::vector<tcp::endpoint> endpoints, int64_t timeout_ms,
            const tcp::endpoint& after = {}) {
    dialer_ = MakeDialer(timeout_ms);
    dialer_->Start(std::move(endpoints), after, [this](error_code error, tcp::socket socket) {
      EXPECT_FALSE(error_) << "a second answer";
      error_ = error;
      if (!error) reached_ = socket.remote_endpoint();
    });
  }
  // Until nothing is left to happen.
  void Run() { io_.run_for(std::chrono::milliseconds(kLongMs)); }

  asio::io_context io_;
  std::shared_ptr<Dialer> dialer_;
  std::optional<error_code> error_;
  std::optional<tcp::endpoint> reached_;
};

TEST_F(Dialling, ReachesTheSecondAddressWhenTheFirstOneIsSilent) {
  tcp::acceptor silent = Listen();
  Vanish(silent);
  const tcp::acceptor good = Listen();
  Dial({silent.local_endpoint(), good.local_endpoint()}, kLongMs);
  Run();
  EXPECT_EQ(reached_, good.local_endpoint());
}

TEST_F(Dialling, ReachesTheSecondAddressWhenTheFirstOneRefuses) {
  const tcp::acceptor good = Listen();
  Dial({Refusing(), good.local_endpoint()}, kLongMs);
  Run();
  EXPECT_EQ(reached_, good.local_endpoint());
}

TEST_F(Dialling, TriesInEveryRoundWithFewOpenSockets) {
  tcp::acceptor silent = Listen();
  Vanish(silent);
  std::vector<const tcp::socket*> tries;
  DialOptions options{.timeout = std::chrono::milliseconds(1), .rounds = 20};
  options.open = [&tries](const tcp& protocol, tcp::socket& socket) {
    socket.open(protocol);
    tries.push_back(&socket);
    EXPECT_TRUE(tries.front()->is_open());
    EXPECT_LE(std::count_if(tries.begin(), tries.end(), [](auto* each) { return each->is_open(); }),
              8);
    return error_code();
  };
  dialer_ = std::make_shared<Dialer>(io_.get_executor(), std::make_shared<Names>(), options);
  dialer_->Start(std::vector{silent.local_endpoint()}, {},
                 [this](error_code error, tcp::socket) { error_ = error; });
  Run();
  EXPECT_EQ(tries.size(), 20u);
  EXPECT_EQ(error_, error_code(asio::error::timed_out));
}

TEST_F(Dialling, PrefersTheFirstAddress) {
  const tcp::acceptor first = Listen();
  const tcp::acceptor second = Listen();
  Dial({first.local_endpoint(), second.local_endpoint()}, kLongMs);
  Run();
  EXPECT_EQ(reached_, first.local_endpoint());
}

// A refusal says that the process is gone, which one address alone cannot say.
TEST_F(Dialling, IsRefusedOnlyWhenEveryAddressRefuses) {
  Dial({Refusing(), Refusing()}, kLongMs);
  Run();
  EXPECT_EQ(error_, error_code(asio::error::connection_refused));

  error_.reset();
  tcp::acceptor silent = Listen();
  Vanish(silent);
  Dial({silent.local_endpoint(), Refusing()}, 1);
  io_.restart();
  Run();
  EXPECT_EQ(error_, error_code(asio::error::timed_out));
}

TEST_F(Dialling, BeginsBehindTheAddressThatWasOfNoUse) {
  const tcp::acceptor first = Listen();
  const tcp::acceptor second = Listen();
  Dial({first.local_endpoint(), second.local_endpoint()}, kLongMs, first.local_endpoint());
  Run();
  EXPECT_EQ(reached_, second.local_endpoint());
}

TEST_F(Dialling, LooksUpNames) {
  const tcp::acceptor good = Listen();
  dialer_ = MakeDialer(kLongMs);
  dialer_->Start(HostPort{"localhost", good.local_endpoint().port()}, {},
                 [this](error_code error, tcp::socket) { error_ = error; });
  Run();
  EXPECT_EQ(error_, error_code());
}

TEST_F(Dialling, SaysNothingOnceItIsCancelled) {
  const tcp::acceptor good = Listen();
  Dial({good.local_endpoint()}, kLongMs);
  dialer_->Cancel();
  Run();
  EXPECT_EQ(error_, std::nullopt);
}

}  // namespace
}  // namespace lockd::net
