// FakeCluster: for tests of programs that use lockd. A whole cluster within the test, which decides
// when time passes and what goes wrong. What does my program do when its lock is lost?
//
//   TEST(Invoices, AreNotSentAfterALoss) {
//     lockd::testing::FakeCluster cluster;
//     lockd::BlockingClient client(cluster.client_options());
//     absl::StatusOr<lockd::BlockingSession> session = client.OpenSession();
//     lockd::AcquireResult result = session->Acquire("invoice");
//     cluster.TakeLock("invoice");
//     EXPECT_FALSE(result.lock.held());
//   }
//
// The nodes and the client are those that ship; only clocks, sockets and disks are not real.
//
// **Time** stands still, on lockd::BootClock too, but for two cases:
//   - the test lets it pass: Advance. When that returns, clients have done all that was to be done.
//   - the test's own thread waits in a call of lockd: for an answer, or between two steps of a
//     leader. Then time jumps to the end of the wait: an acquire that waits 5 s in vain returns at
//     once, and 5 s have passed. Other threads wait until the test lets time pass.
// Timers of the program itself go by real time. Advance also waits for the callbacks of a
// BlockingClient, unless they are waiting in a call of lockd or take more than 3 s of real time.
//
// **A lockd::Client** with an io_context of the program: either a thread of the program runs it,
// or the cluster does, see Drive. A completion of a client does not call the cluster: the client
// goes on only after it. A coroutine does `co_await asio::post(asio::use_awaitable)` before.
//
// While it exists, all clients of the process live in it. There is one at a time. Make it before
// its clients, so that it ends after them.
//
// Threading: the thread that makes it.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include <lockd/base/ids.h>
#include <lockd/options.h>

namespace lockd::testing {

class FakeCluster {
 public:
  // With one node there is nobody to take over when the leader dies. With three there is.
  explicit FakeCluster(size_t nodes = 1);
  ~FakeCluster();
  FakeCluster(const FakeCluster&) = delete;
  FakeCluster& operator=(const FakeCluster&) = delete;

  // Where the nodes are. A program that takes only their addresses gets `.endpoints`.
  [[nodiscard]] ClientOptions client_options() const;

  // -- time --
  void Advance(std::chrono::milliseconds time);
  // Lets time pass until the condition is true, or for that long. Returns whether it is true.
  bool AdvanceUntil(const std::function<bool()>& condition,
                    std::chrono::milliseconds time_max = std::chrono::hours(1));
  // From now on the calls of this object run the io_context, in the test's thread. So a test of
  // coroutines needs no thread. It does not call run() itself.
  void Drive(boost::asio::io_context& context);

  // -- locks --
  // Somebody else has this lock now, until it is given back. The sessions that stood in the way
  // have ended, and their clients know it. Nobody gets a lock before its holder can know of the
  // loss: while the cluster is unreachable, this lets time pass until the holder's session is over.
  void TakeLock(const std::string& name);
  void GiveBack(const std::string& name);
  // Somebody else tries to get this lock. Its holder keeps it, and is told that it is wanted if it
  // has asked for that (AcquireOptions::wants_notice).
  void WantLock(const std::string& name);
  // The cluster has ended this session and all its locks, and its client knows it; as above.
  void EndSession(SessionId session);

  // -- the network --
  // Answers and all else that nodes send take so long from now on. From half a second on clients
  // may take a node for dead.
  void DelayAnswers(std::chrono::milliseconds delay);
  // Nothing gets through in either direction. Connections stay open, and nobody is told.
  void SetUnreachable(bool is_unreachable);

  // -- nodes --
  // The process of the leader dies. Others elect a new one when time passes.
  void KillLeader();
  // Those that have died start again.
  void RestartNodes();

 private:
  class OtherClient;
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_
