#include "client/net/caller_io.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <array>
#include <atomic>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/system_executor.hpp>
#include <boost/asio/write.hpp>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>
#include "client/driver/session_core.h"
#include "protocol/base/blocked_signals.h"
#include "protocol/net/polled_socket.h"
#include "tests/client/loopback_node.h"
#include "tests/client/scripted_node.h"

namespace lockd::client {
namespace {

using namespace std::chrono_literals;

bool IsSignalBlocked() {
  sigset_t mask;
  pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  return sigismember(&mask, SIGUSR2) == 1;
}

std::string ThreadStatFile() {
  return std::filesystem::canonical("/proc/thread-self/stat");
}

void AwaitBlocked(const std::string& stat_file) {
  for (std::string stat; stat.find(") S ") == std::string::npos; std::this_thread::yield()) {
    ASSERT_TRUE(std::getline(std::ifstream(stat_file), stat)) << "the thread has ended";
  }
}

// A shared socket whose handler reads one byte at a time.
class SharedSocket : public ::testing::Test {
 protected:
  using Tcp = boost::asio::ip::tcp;

  void SetUp() override {
    ASSERT_NE(io_, nullptr);
    Tcp::acceptor acceptor(strand_, {boost::asio::ip::address_v4::loopback(), 0});
    peer_.connect(acceptor.local_endpoint());
    peer_.set_option(Tcp::no_delay(true));
    ASSERT_TRUE(io_->Run([&] {
      socket_.emplace(acceptor.accept(), io_->poller());
      ReadNext();
      EXPECT_TRUE(io_->Add(socket_->descriptor()));
    }));
  }
  void TearDown() override {
    background_->Stop([](const auto& done) { done(); }, [this] { socket_->Close(); });
  }

  void Send(size_t bytes) {
    boost::asio::write(peer_, boost::asio::buffer(std::string(bytes, 'x')));
  }
  void AwaitBytes(size_t bytes) const {
    while (bytes_ < bytes) std::this_thread::yield();
  }
  void ReadNext() {
    socket_->Wait(net::Readiness::kReadable, [this](boost::system::error_code error) {
      if (error) return;
      std::array<char, 1> byte{};
      bytes_ += socket_->ReadSome(boost::asio::buffer(byte), error);
      if (CallerIo::IsRunning(*background_)) ++reads_by_caller_;
      parker_.Wake();
      ReadNext();
    });
  }

  std::shared_ptr<internal::BackgroundLoop> background_ = internal::BackgroundLoop::Start();
  Strand strand_{background_->context().get_executor()};
  std::shared_ptr<CallerIo> io_ = CallerIo::Open(strand_, *background_);
  Tcp::socket peer_{strand_};
  std::optional<net::PolledSocket> socket_;
  Parker parker_;
  std::atomic<size_t> bytes_{0};
  int reads_by_caller_ = 0;
};

TEST_F(SharedSocket, TheIoThreadReadsWhatACallerLeaves) {
  for (size_t sent = 0; reads_by_caller_ < 20; sent += 10) {
    ASSERT_LT(sent, 20'000U) << "the caller does not get to read";
    const std::jthread sender([this, caller = ThreadStatFile()] {
      AwaitBlocked(caller);
      Send(10);
    });
    parker_.Wake();
    parker_.Park();  // forgets the wakes of the last round
    io_->Wait([&] { return bytes_ > sent; }, parker_);
    AwaitBytes(sent + 10);
  }
}

TEST_F(SharedSocket, TheIoThreadReadsWhileTheReadingCallerIsStuck) {
  int checks = 0;
  const auto get_stuck = [&] {
    if (++checks == 2) {
      Send(1);
      AwaitBytes(1);
    }
    return checks > 1;
  };
  io_->Wait(get_stuck, parker_);
  EXPECT_EQ(bytes_, 1U);
  EXPECT_EQ(reads_by_caller_, 0);
}

TEST_F(SharedSocket, WorkForABusyStrandGoesToTheIoThread) {
  std::promise<bool> on_io_thread;
  std::future<bool> result = on_io_thread.get_future();
  auto work = [this, promise = std::move(on_io_thread)]() mutable {
    promise.set_value(background_->context().get_executor().running_in_this_thread());
  };
  EXPECT_TRUE(
      io_->Run([&] { std::thread([&] { EXPECT_FALSE(io_->Run(std::move(work))); }).join(); }));
  EXPECT_TRUE(result.get());
}

TEST(CallerIoTest, NoHandlerOfTheProgramRunsInsideABlockingCall) {
  const LoopbackNode node;
  std::atomic<int> handlers{0};
  BlockingClient client(At(node));
  const BlockingSession session = client.OpenSession({.ttl = 1min}).value();
  const auto inline_handler = [&handlers, caller = std::this_thread::get_id()] {
    return boost::asio::bind_executor(boost::asio::system_executor(),
                                      [&handlers, caller](const auto&) {
                                        EXPECT_NE(std::this_thread::get_id(), caller);
                                        ++handlers;
                                      });
  };
  for (int round = 1; round <= 200; ++round) {
    AcquireResult held = session.Acquire("a");
    AcquireResult other = session.Acquire("b");
    ASSERT_TRUE(held && other);
    session.async().Acquire("a", AcquireOptions{}, inline_handler());
    other.lock.Release(inline_handler());
    EXPECT_EQ(held.lock.Release(), ReleaseStatus::kReleased);
    while (handlers < 2 * round) std::this_thread::yield();
  }
}

// Otherwise it would run the handlers of the signals that arrive while a caller blocks them.
TEST_F(SharedSocket, TheIoThreadBlocksSignals) {
  std::promise<bool> is_blocked;
  std::future<bool> result = is_blocked.get_future();
  boost::asio::post(strand_, [promise = std::move(is_blocked)]() mutable {
    promise.set_value(IsSignalBlocked());
  });
  EXPECT_TRUE(result.get());
  EXPECT_FALSE(IsSignalBlocked());
}

TEST(CallerIoTest, ALossThatACallerReadsIsReportedWithTheSignalMaskOfTheProgram) {
  for (int round = 0; round < 5; ++round) {
    ScriptedNode node;
    std::promise<bool> is_blocked;
    auto client = std::make_unique<BlockingClient>(ClientOptions{.endpoints = {node.address()}});
    const BlockingSession session = client->OpenSession({.ttl = 1min}).value();
    const AcquireResult held = session.Acquire("a");
    ASSERT_TRUE(held);
    const std::stop_callback on_loss(held.lock.lost(),
                                     [&is_blocked] { is_blocked.set_value(IsSignalBlocked()); });
    std::future<bool> result = is_blocked.get_future();
    node.SetSilent(true);
    std::promise<std::string> started;
    std::future<std::string> stat_file = started.get_future();
    const std::jthread caller([&session, &started] {
      started.set_value(ThreadStatFile());
      const BlockedSignals blocked;
      std::ignore = session.Acquire("b");
    });
    AwaitBlocked(stat_file.get());
    node.Mark(/*is_revoked=*/true);
    EXPECT_FALSE(result.get());
    node.SetSilent(false);
    client.reset();  // ends the caller's wait
  }
}

TEST(CallerIoTest, CallersExcludeEachOtherWhileConnectionsBreak) {
  for (const size_t count : {1U, 3U, 12U}) {
    LoopbackNode node;
    BlockingClient client(At(node));
    const BlockingSession session =
        client.OpenSession({.ttl = 1min, .operation_timeout = 1min}).value();
    std::atomic<int> inside{0};
    std::atomic<int> sections{0};
    std::vector<std::jthread> threads(count);
    for (std::jthread& thread : threads) {
      thread = std::jthread([&](const std::stop_token& stop) {
        Lockable mutex(session, "a");
        while (!stop.stop_requested()) {
          const std::scoped_lock guard(mutex);
          EXPECT_EQ(++inside, 1);
          ++sections;
          --inside;
        }
      });
    }
    for (int breaks = 0; breaks < 5; ++breaks) {
      node.DropConnections();
      for (const int goal = sections + 30; sections < goal;) std::this_thread::yield();
    }
  }
}

TEST(CallerIoTest, FurtherClientsUseOnlyTheirIoThread) {
  const LoopbackNode node;
  std::list<BlockingClient> clients;
  for (size_t i = 0; i <= CallerIo::kObjectsMax; ++i) clients.emplace_back(At(node));
  const BlockingSession session = clients.back().OpenSession().value();
  AcquireResult result = session.Acquire("a");
  EXPECT_EQ(internal::StateOf(result.lock)->session->core()->loop().caller_io, nullptr);
  EXPECT_EQ(result.lock.Release(), ReleaseStatus::kReleased);
}

TEST(CallerIoTest, NoSignalHandlerRunsInTheLoopOfAClientThatHoldsALock) {
  const LoopbackNode node;
  BlockingClient client(At(node));
  const BlockingSession session = client.OpenSession({.ttl = 1min}).value();
  AcquireResult result = session.Acquire("a");
  const Loop& loop = internal::StateOf(result.lock)->session->core()->loop();
  const auto is_blocked_in_loop = [&loop] {
    bool is_blocked = false;
    const auto check = [&is_blocked, caller = std::this_thread::get_id()] {
      if (std::this_thread::get_id() == caller) is_blocked = IsSignalBlocked();
    };
    while (!loop.caller_io->Run(check)) std::this_thread::yield();
    return is_blocked;
  };
  EXPECT_TRUE(is_blocked_in_loop());
  EXPECT_FALSE(IsSignalBlocked());
  EXPECT_EQ(result.lock.Release(), ReleaseStatus::kReleased);
  EXPECT_FALSE(is_blocked_in_loop());
}

// This happens if a signal handler calls exit().
TEST(CallerIoTest, DestructorsReturnWhileTheirThreadOccupiesTheLoop) {
  const LoopbackNode node;
  auto client = std::make_unique<BlockingClient>(At(node));
  const BlockingSession session = client->OpenSession({.ttl = 1min}).value();
  AcquireResult result = session.Acquire("a");
  Lockable mutex(session, "b");
  mutex.lock();
  const Loop& loop = internal::StateOf(result.lock)->session->core()->loop();
  const auto destroy = [&] {
    if (!loop.IsRunByCaller()) return;
    EXPECT_EQ(result.lock.Release(), ReleaseStatus::kSessionLost);
    mutex.unlock();
    session.Close().IgnoreError();
    client.reset();
  };
  while (!loop.caller_io->Run(destroy)) std::this_thread::yield();
  EXPECT_EQ(client, nullptr);
}

}  // namespace
}  // namespace lockd::client
