// The blocking client over real sockets, against one real node.
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/use_future.hpp>
#include <future>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

TEST(Blocking, ExcludesThreadsOfOneSession) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  std::atomic<int> inside{0};
  int counter = 0;
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&] {
      for (int round = 0; round < 25; ++round) {
        AcquireResult result = session->Acquire("a", {.wait = 20s});
        ASSERT_TRUE(result.granted()) << result.ToStatus();
        EXPECT_EQ(inside.fetch_add(1), 0);
        ++counter;
        inside.fetch_sub(1);
        EXPECT_EQ(session->Release(std::move(result.lock)), ReleaseStatus::kReleased);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(counter, 100);
}

TEST(Blocking, ALockableWorksWithTheStandardsGuards) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  Lockable a(*session, "a");
  Lockable b(*session, "b");
  {
    const std::scoped_lock guard(a, b);
    EXPECT_TRUE(a.held());
    EXPECT_TRUE(b.held());
    EXPECT_FALSE(a.token().is_zero());
    Lockable again(*session, "a");
    EXPECT_FALSE(again.try_lock());
    const std::unique_lock<Lockable> timed(again, 50ms);
    EXPECT_FALSE(timed.owns_lock());
  }
  EXPECT_FALSE(a.held());
  const std::unique_lock<Lockable> guard(a, std::try_to_lock);
  EXPECT_TRUE(guard.owns_lock());
}

// The server is silent, so an unlock that waited for its reply would last until the session ends.
TEST(Blocking, UnlockingALockableDoesNotWaitForTheServer) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session =
      client.OpenSession({.ttl = 30s, .operation_timeout = 60s});
  ASSERT_TRUE(session.ok()) << session.status();
  Lockable a(*session, "a");
  a.lock();
  node.Freeze();
  a.unlock();
  EXPECT_FALSE(a.held());
  EXPECT_NE(session->state(), SessionState::kLost);
}

TEST(Blocking, ALockableCanBeLockedRightAfterItsUnlock) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  Lockable a(*session, "a");
  Lockable same(*session, "a");
  for (int i = 0; i < 100; ++i) {
    Lockable& each = i % 2 == 0 ? a : same;
    ASSERT_TRUE(each.try_lock()) << i;
    each.unlock();
  }
}

TEST(Blocking, ALockOfALostSessionThrowsFromLock) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  Lockable a(*session, "a");
  EXPECT_TRUE(session->Close().ok());
  EXPECT_THROW(a.lock(), std::system_error);
}

// L-20
TEST(Blocking, ASilentServerMeansJeopardyAndThenLoss) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession({.ttl = 5s});
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult result = session->Acquire("a");
  ASSERT_TRUE(result.granted());
  std::atomic<bool> told{false};
  const std::stop_callback on_lost(result.lock.lost(), [&] { told = true; });
  node.Freeze();
  bool was_in_jeopardy = false;
  BootClock::time_point last_held;
  while (result.lock.held()) {
    last_held = BootClock::now();
    was_in_jeopardy = was_in_jeopardy || session->state() == SessionState::kJeopardy;
    std::this_thread::yield();
  }
  EXPECT_TRUE(was_in_jeopardy);
  EXPECT_TRUE(result.lock.lost().stop_requested());
  EXPECT_TRUE(told);
  EXPECT_EQ(session->state(), SessionState::kLost);
  EXPECT_EQ(result.lock.safe_until(), BootClock::time_point());
  EXPECT_EQ(session->Release(std::move(result.lock)), ReleaseStatus::kSessionLost);
  EXPECT_EQ(session->Acquire("a").status, AcquireStatus::kSessionLost);
}

// L-17: results that the application does not collect must not stop the renewals. The test ignores
// the grants for twice the TTL.
TEST(Blocking, RenewsThoughNobodyTakesTheAnswers) {
  LoopbackNode node;
  BlockingClient client(At(node));
  absl::StatusOr<BlockingSession> session = client.OpenSession({.ttl = 5s});
  absl::StatusOr<BlockingSession> other = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  ASSERT_TRUE(other.ok()) << other.status();
  std::vector<std::future<AcquireResult>> untaken;
  untaken.reserve(100);
  for (int i = 0; i < 100; ++i) {
    untaken.push_back(session->async().Acquire(std::to_string(i), {}, asio::use_future));
  }
  untaken[0].wait();
  EXPECT_EQ(other->Acquire("0", {.wait = 10s}).status, AcquireStatus::kTimedOut);
  EXPECT_EQ(session->state(), SessionState::kHealthy);
  for (std::future<AcquireResult>& each : untaken) EXPECT_TRUE(each.get().lock.held());
}

TEST(Blocking, LocksAndSessionsMayOutliveTheClient) {
  LoopbackNode node;
  BlockingSession session;
  DistributedLock lock;
  {
    BlockingClient client(At(node));
    absl::StatusOr<BlockingSession> opened = client.OpenSession();
    ASSERT_TRUE(opened.ok()) << opened.status();
    session = *std::move(opened);
    AcquireResult result = session.Acquire("a");
    ASSERT_TRUE(result.granted());
    lock = std::move(result.lock);
  }
  EXPECT_FALSE(lock.held());
  EXPECT_EQ(session.Acquire("b").status, AcquireStatus::kSessionLost);
  // Work may still run under the lock, so it is left to expire.
  BlockingClient next(At(node));
  absl::StatusOr<LockRecord> record = next.GetLock("a");
  ASSERT_TRUE(record.ok()) << record.status();
  EXPECT_TRUE(record->held);
}

TEST(Blocking, ASnapshotSinkMayBlockAndThrow) {
  LoopbackNode node;
  BlockingClient client(At(node));
  const SnapshotRecord snapshot =
      client.async().TakeSnapshot(node.address(), {.timeout = 60s}, asio::use_future).get().value();
  const auto read = [&](Client::SnapshotSink sink) {
    return client.async()
        .ReadSnapshot(node.address(), snapshot, std::move(sink), {.timeout = 60s}, asio::use_future)
        .get();
  };
  const absl::Status blocked =
      read([&](absl::string_view) { return client.GetLock("a", {.timeout = 60s}).status(); });
  EXPECT_TRUE(blocked.ok()) << blocked;
  const absl::Status thrown =
      read([](absl::string_view) -> absl::Status { throw std::runtime_error("disk full"); });
  EXPECT_EQ(thrown.message(), "the sink threw an exception: disk full");
}

// L-23
TEST(Blocking, TheLastHandleClosesTheSession) {
  LoopbackNode node;
  BlockingClient client(At(node));
  { absl::StatusOr<BlockingSession> session = client.OpenSession(); }
  for (int i = 0; i < 200; ++i) {
    absl::StatusOr<std::vector<SessionRecord>> sessions = client.ListSessions();
    ASSERT_TRUE(sessions.ok()) << sessions.status();
    if (sessions->empty()) return;
  }
  FAIL() << "the session is still there";
}

}  // namespace
}  // namespace lockd
