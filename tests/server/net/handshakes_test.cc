// Tests which handshake is evicted at the limit. The sockets are closed from the start, but the
// loop notices only when a test runs it. Until then, inbound peers appear silent, and handshakes
// without a worker stay in the queue.
#include "server/net/handshakes.h"

#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <filesystem>
#include <latch>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "server/certificates/certificates.h"
#include "server/net/node_dialer.h"
#include "tests/server/net/loop_fixture.h"

namespace lockd::net {
namespace {

using boost::asio::ip::tcp;

class HandshakesTest : public LoopTest {
 protected:
  void Open(const HandshakeLimits& limits, tls::TlsFiles files = {}) {
    const auto ignore = [](const node::NodeNote&) {};
    identity_ = std::make_unique<TlsIdentity>(&io_, TlsSettings{.files = std::move(files)}, ignore);
    handshakes_ = std::make_unique<Handshakes>(identity_.get(), limits, open_sockets_, ignore);
  }
  void OpenWithCertificates(const HandshakeLimits& limits) {
    const std::string folder =
        ::testing::TempDir() + "lockd_handshakes_" + std::to_string(getpid());
    ASSERT_TRUE(WriteCertificates({.directory = folder}).ok());
    Open(limits, {folder + "/node.crt", folder + "/node.key", folder + "/authority.crt"});
    ASSERT_TRUE(identity_->Load().ok());
    std::filesystem::remove_all(folder);
  }
  void Accept() {
    handshakes_->Accept(tcp::socket(io_), {}, [](const SecuredSocket&) {});
  }
  // `*result` is OK until the dial has failed.
  void Dial(absl::Status* result) {
    handshakes_->Connect(
        tcp::socket(io_), {.wants_node = true},
        [result](const absl::StatusOr<SecuredSocket>& done) { *result = done.status(); });
  }

  std::shared_ptr<size_t> open_sockets_ = std::make_shared<size_t>(0);
  std::unique_ptr<TlsIdentity> identity_;
  std::unique_ptr<Handshakes> handshakes_;
  absl::Status first_;
  absl::Status second_;
};

TEST_F(HandshakesTest, TheNewcomerIsRefusedWhenNobodyCanGo) {
  Open({.under_way_max = 1, .threads = 0});
  Dial(&first_);
  Dial(&second_);
  EXPECT_EQ(*open_sockets_, 1u);
  EXPECT_TRUE(second_.ok()) << "within the call";
  io_.poll();
  EXPECT_TRUE(absl::IsResourceExhausted(second_)) << second_;
  EXPECT_TRUE(first_.ok()) << first_;
}

TEST_F(HandshakesTest, StrangersDoNotEndWhatThisNodeHasDialled) {
  OpenWithCertificates({.under_way_max = 1});
  Dial(&first_);
  io_.run_one();  // produces the first message, then waits for the peer
  Accept();
  EXPECT_TRUE(first_.ok()) << first_;
  EXPECT_EQ(*open_sockets_, 1u);
}

TEST_F(HandshakesTest, InACrowdAllGetTheirTurn) {
  OpenWithCertificates({});
  std::vector<absl::Status> results(60);
  for (absl::Status& result : results) Dial(&result);
  const auto work = boost::asio::make_work_guard(io_);
  while (*open_sockets_ > 0) io_.run_one();
  for (const absl::Status& result : results) EXPECT_FALSE(result.ok());
}

// If a slow worker had a queue of its own, all that it began would be about to time out.
TEST(RankedWorkers, AFreeWorkerTakesTheOldestUrgentJobAndThenTheNewest) {
  std::vector<uint64_t> order;
  std::latch may_continue(1);
  {
    RankedWorkers workers(1);
    workers.Add({true, 0}, [&] { may_continue.wait(); });
    for (uint64_t id = 1; id <= 5; ++id) {
      workers.Add({id == 2 || id == 5, id}, [&order, id] { order.push_back(id); });
    }
    workers.Remove({false, 3});
    may_continue.count_down();
  }
  EXPECT_EQ(order, (std::vector<uint64_t>{2, 5, 4, 1}));
}

// The kernel of a frozen leader accepts connections, and its followers need their places back.
TEST_F(HandshakesTest, ACancelledDialFreesItsPlaceAtOnce) {
  OpenWithCertificates({});
  const tcp::acceptor frozen(io_, {boost::asio::ip::address_v4::loopback(), 0});
  const auto dialer =
      std::make_shared<NodeDialer>(&io_, std::make_shared<Names>(), std::chrono::minutes(1),
                                   handshakes_.get(), tls::TlsRules{.wants_node = true});
  dialer->Start({"127.0.0.1", frozen.local_endpoint().port()}, {},
                [](const boost::system::error_code&, SecuredSocket) { ADD_FAILURE(); });
  while (*open_sockets_ == 0) io_.run_one();
  dialer->Cancel();
  EXPECT_EQ(*open_sockets_, 0u);
  EXPECT_EQ(handshakes_->counts().failed, 0u);
}

TEST_F(HandshakesTest, AHeldClientIsServedAfterwardsOrLeavesUnanswered) {
  using std::chrono::milliseconds;
  OpenWithCertificates({});
  tcp::acceptor acceptor(io_, {boost::asio::ip::address_v4::loopback(), 0});
  const auto greet = [&] {
    tcp::socket client(io_);
    client.connect(acceptor.local_endpoint());
    client.write_some(
        boost::asio::buffer(tls::TlsCodec::Connect(identity_->context(), {})->TakeOutput()));
    handshakes_->Accept(acceptor.accept(), {}, [](const SecuredSocket&) {});
    return client;
  };
  handshakes_->HoldNewClients(std::chrono::hours(1));
  tcp::socket leaving = greet();
  io_.run_for(milliseconds(100));
  EXPECT_EQ(leaving.available(), 0u);
  handshakes_->HoldNewClients(milliseconds(50));
  const tcp::socket staying = greet();
  while (staying.available() == 0) io_.run_for(milliseconds(10));
  leaving.close();
  while (handshakes_->in_progress() > 1) io_.run_one();
}

TEST_F(HandshakesTest, TimeInTheQueueDoesNotCount) {
  using std::chrono::milliseconds;
  Open({.timeout = milliseconds(0), .dial_timeout = milliseconds(0), .threads = 0});
  Dial(&first_);
  io_.poll();
  EXPECT_TRUE(first_.ok()) << first_;
}

TEST_F(HandshakesTest, SilentStrangersTakeNoPlaceThatAnotherCouldHave) {
  Open({.under_way_max = 2, .threads = 0});
  *open_sockets_ = 1;  // one established connection
  Accept();
  Accept();
  EXPECT_EQ(*open_sockets_, 2u) << "the first one had to go";
  // Established connections use every slot, so an eviction would not help.
  *open_sockets_ += 1;
  Accept();
  EXPECT_EQ(*open_sockets_, 4u);
}

}  // namespace
}  // namespace lockd::net
