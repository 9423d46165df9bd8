// FakeEnvironment: the world of clients in a test: a clock that stands still, and nodes in the same
// process. The thread of the test moves time, from one event to the next:
//
//   time ──► nodes take their turns, timers of clients run out
//        ──► all io_contexts with clients run until nothing is left to do     (Settle)
//        ──► time
//
// Between calls of the test, clients and nodes go on with all that needs no time: what a client
// sends is answered within the call.
//
// Threading: any for what clients call; the rest is for the thread that made it.
#ifndef LOCKD_CLIENT_TESTING_FAKE_ENVIRONMENT_H_
#define LOCKD_CLIENT_TESTING_FAKE_ENVIRONMENT_H_

#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "client/net/environment.h"
#include "client/testing/nodes.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"

namespace lockd::testing {

class FakeEnvironment final : public client::Environment,
                              public std::enable_shared_from_this<FakeEnvironment> {
 public:
  explicit FakeEnvironment(size_t nodes);

  // -- for clients --
  void Enter(boost::asio::io_context& context) override;
  void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) override;
  void OnTimerSet(boost::asio::execution_context& context, LocalTime at) override;
  std::unique_ptr<client::Wire> Dial(const std::string& address, const client::Strand& loop,
                                     std::weak_ptr<client::WireListener> listener) override;
  void OnWait(const std::function<bool()>& is_over, LocalTime end) override;
  uint64_t DrawSeed() override;

  // -- time --
  // Everything happens that needs no time.
  void Settle();
  // Lets time pass until then, or until it is true. False: it never was.
  bool AdvanceUntil(const std::function<bool()>& condition, LocalTime end);
  // No thread runs this io_context: the two above do.
  void Drive(boost::asio::io_context& context);

  // -- faults --
  void SetDelay(int64_t ms);
  void SetUnreachable(bool is_unreachable);
  // Clients in this io_context have neither delays nor lost connections.
  void Exempt(boost::asio::io_context& context);
  // The cluster ends this session, and its client knows it before anybody else gets one of its
  // locks. False: it lives on, since its client cannot be told now.
  bool EndSession(SessionId session);

  // What `action` returns, to which the nodes are given.
  template <typename Action>
  auto WithNodes(Action action) ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    auto result = action(nodes_);
    SettleNodes();
    return result;
  }

 private:
  class FakeWire;

  // An io_context in which clients live.
  struct Place {
    bool is_driven = false;
    std::optional<std::weak_ptr<internal::BackgroundLoop>> background;  // of a BlockingClient
    std::set<LocalTime> timers;  // when they run out; some are not in use any more
  };
  // Where the answers for a connection go.
  struct Client {
    client::Strand loop;
    std::weak_ptr<client::WireListener> listener;
    bool is_exempt = false;
  };
  struct LateAnswer {
    LocalTime due;
    Nodes::Answer answer;
  };
  // What clients have sent while nothing came through.
  struct Unsent {
    node::ConnectionId connection;
    std::string bytes;  // empty: the connection was closed
  };

  void OnSent(node::ConnectionId connection, std::string bytes);
  void OnHungUp(node::ConnectionId connection);
  void Leave(boost::asio::io_context* context);

  // To the next event, at most to `end`. True: clients have something to do.
  bool Step(LocalTime end);
  void Drain(boost::asio::io_context& context);
  void SettleNodes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PassOn(Nodes::Answer answer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // All that is late for this one.
  void PassOnLate(node::ConnectionId connection) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Tell(const Client& client, std::function<void(client::WireListener&)> what)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CheckThread();

  const std::thread::id thread_ = std::this_thread::get_id();

  Mutex mutex_;
  const boost::asio::io_context* exempt_ ABSL_GUARDED_BY(mutex_) = nullptr;
  Nodes nodes_ ABSL_GUARDED_BY(mutex_);
  std::map<boost::asio::io_context*, Place> places_ ABSL_GUARDED_BY(mutex_);
  std::map<node::ConnectionId, Client> clients_ ABSL_GUARDED_BY(mutex_);
  std::set<LocalTime> wait_ends_ ABSL_GUARDED_BY(mutex_);  // of other threads than the test's
  std::deque<LateAnswer> late_ ABSL_GUARDED_BY(mutex_);
  std::vector<Unsent> unsent_ ABSL_GUARDED_BY(mutex_);
  int64_t delay_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_unreachable_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_held_back_ ABSL_GUARDED_BY(mutex_) = false;  // answers wait until one client is told
  uint64_t seed_ ABSL_GUARDED_BY(mutex_) = 0;
  // Goes up with everything that may give a client something to do.
  uint64_t events_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_FAKE_ENVIRONMENT_H_
