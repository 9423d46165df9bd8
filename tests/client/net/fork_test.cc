// A program that forks while its client is connected.
#include <absl/base/config.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/lockable.h>
#include "protocol/base/text.h"
#include "protocol/net/socket_poller.h"
#include "tests/client/captured_stderr.h"
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

// Runs `checks` in a forked child. Returns the number of the first failed check, counted from 1, or
// 0 if all pass. An alarm ends a child that hangs.
int FirstFailureInChild(const std::function<int()>& checks) {
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    _exit(checks());
  }
  int status = 0;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status)) << "ended by signal " << WTERMSIG(status);
  return WEXITSTATUS(status);
}

// Counts this process's sockets that are connected to `port`, and stores their common flags.
int ConnectionsTo(uint16_t port, int* flags) {
  int count = 0;
  *flags = ~0;
  for (int file = 0; file < 1'024; ++file) {
    sockaddr_in peer{};
    socklen_t size = sizeof(peer);
    if (getpeername(file, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
    if (ntohs(peer.sin_port) != port) continue;
    ++count;
    *flags &= fcntl(file, F_GETFD);
  }
  return count;
}

TEST(Fork, AChildHasLostEverythingAndTheParentNothing) {
  LoopbackNode node;
  const uint16_t port = ParseHostPort(node.address())->port;
  auto client = std::make_unique<BlockingClient>(At(node));
  absl::StatusOr<BlockingSession> session = client->OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult result = session->Acquire("a");
  ASSERT_TRUE(result.granted()) << result.ToStatus();
  int flags = 0;
  EXPECT_EQ(ConnectionsTo(port, &flags), 1);
  EXPECT_NE(flags & FD_CLOEXEC, 0);

  EXPECT_EQ(FirstFailureInChild([&] {
              int check = 0;
              const auto fails = [&check](bool is_right) {
                ++check;
                return !is_right;
              };
              if (fails(!result.lock.held())) return check;
              if (fails(result.lock.lost().stop_requested())) return check;
              if (fails(session->state() == SessionState::kLost)) return check;
              if (fails(session->Acquire("b").status == AcquireStatus::kSessionLost)) return check;
              if (fails(session->Release(std::move(result.lock)) == ReleaseStatus::kSessionLost)) {
                return check;
              }
              if (fails(!client->GetLock("a").ok() && !client->OpenSession().ok())) return check;
              // The server must notice the parent's death even if the child lives on.
              if (fails(ConnectionsTo(port, &flags) == 0)) return check;
              session = absl::UnavailableError("");
              client.reset();
              return 0;
            }),
            0);

  EXPECT_TRUE(result.lock.held());
  EXPECT_EQ(session->Release(std::move(result.lock)), ReleaseStatus::kReleased);
  EXPECT_EQ(session->Acquire("b").status, AcquireStatus::kGranted);
}

TEST(Fork, ATryOfAnInheritedMutexSaysOnceWhyItFails) {
  const LoopbackNode node;
  BlockingClient client(At(node));
  Lockable mutex(client, "a");
  CachedLock cached(client, "b");
  const CapturedStderr errors;
  EXPECT_EQ(FirstFailureInChild([&] { return mutex.try_lock() || cached.try_lock() ? 1 : 0; }), 0);
  EXPECT_EQ(FirstFailureInChild([&] { return cached.try_lock() ? 1 : 0; }), 0);
  EXPECT_EQ(errors.Count("belongs to the parent"), 2U);
}

TEST(Fork, AChildDoesNotDisturbTheSocketPollerOfItsParent) {
  LoopbackNode node;
  auto client = std::make_unique<BlockingClient>(At(node));
  std::vector<BlockingSession> sessions;
  while (sessions.size() < net::SocketPoller::kDirectMax + 2) {
    absl::StatusOr<BlockingSession> session = client->OpenSession();
    ASSERT_TRUE(session.ok()) << session.status();
    sessions.push_back(*std::move(session));
  }
  EXPECT_EQ(FirstFailureInChild([&] {
              sessions.clear();
              client.reset();
              return 0;
            }),
            0);
  for (BlockingSession& session : sessions) {
    EXPECT_EQ(session.Acquire("a").status, AcquireStatus::kGranted);
  }
}

#ifndef ABSL_HAVE_THREAD_SANITIZER  // It ends a child that starts a thread.
// The child's own session would carry the request that gives the inherited one back.
TEST(Fork, AChildThatRunsTheLoopDoesNotGiveTheSessionBack) {
  const LoopbackNode node;
  boost::asio::io_context context;
  Client client(context,
                {.endpoints = {node.address()}, .session = {.ttl = std::chrono::hours(1)}});
  const auto acquire = [&](std::chrono::milliseconds wait) {
    std::optional<AcquireResult> result;
    client.Acquire("a", {.wait = wait}, [&](AcquireResult done) { result = std::move(done); });
    while (!result.has_value()) context.run_one();
    return *std::move(result);
  };
  AcquireResult held = acquire(kWaitWithoutLimit);
  ASSERT_TRUE(held.granted());
  EXPECT_EQ(FirstFailureInChild([&] {
              context.notify_fork(boost::asio::io_context::fork_child);
              held.lock.Reset();
              return acquire(std::chrono::seconds(1)).granted() ? 1 : 0;
            }),
            0);
  EXPECT_EQ(acquire(kTry).status, AcquireStatus::kBusy);
}

TEST(Fork, AChildCanHaveAClientOfItsOwn) {
  LoopbackNode node;
  BlockingClient parent(At(node));
  absl::StatusOr<BlockingSession> session = parent.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  EXPECT_EQ(FirstFailureInChild([&] {
              BlockingClient own(At(node));
              absl::StatusOr<BlockingSession> opened = own.OpenSession();
              return opened.ok() && opened->Acquire("a").status == AcquireStatus::kGranted ? 0 : 1;
            }),
            0);
  EXPECT_EQ(session->Acquire("a", {.wait = std::chrono::seconds(20)}).status,
            AcquireStatus::kGranted);
}
#endif

}  // namespace
}  // namespace lockd
