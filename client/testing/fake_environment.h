// FakeEnvironment provides the simulated clock and the in-process nodes of a FakeCluster. The
// test's thread advances the time from one event to the next:
//
//   time ──► the nodes run, and the timers of clients expire
//        ──► clients and the test's other threads run until they are idle     (Settle)
//        ──► time
//
// Between the test's calls, clients and nodes still do all work that takes no time. A node handles
// a request inside the call that sends it.
//
// Threading: any for the calls of clients. The others belong to the thread that created it.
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
#include "client/testing/other_threads.h"
#include "client/testing/spawned_threads.h"
#include "client/testing/strand_probe.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"

namespace lockd::testing {

class FakeEnvironment final : public client::Environment,
                              public std::enable_shared_from_this<FakeEnvironment> {
 public:
  explicit FakeEnvironment(size_t nodes);
  // Call this before simulated time ends. An execution context may keep a connection for longer.
  void DropConnections();

  // -- for clients --
  std::shared_ptr<void> Enter(const client::Loop& loop) override;
  void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) override;
  void OnTimerSet(boost::asio::execution_context& context, LocalTime at) override;
  void CheckTimersAt(LocalTime at) override;
  std::unique_ptr<client::Wire> Dial(const std::string& address, const client::Strand& loop,
                                     std::weak_ptr<client::WireListener> listener) override;
  void OnWait(const std::function<bool()>& is_over) override;
  void Sleep(const std::function<bool()>& is_over, LocalTime end) override;
  uint64_t DrawSeed() override;

  // -- time --
  // Runs nodes, clients and other threads until they are idle, without advancing the time. It stops
  // waiting for the other threads when `is_over` returns true.
  void Settle(const std::function<bool()>& is_over = {});
  // Advances the time until `condition` returns true, but not beyond `end`. Returns false if the
  // condition was never true. `is_over` is for Settle.
  bool AdvanceUntil(const std::function<bool()>& condition, LocalTime end,
                    const std::function<bool()>& is_over = {});
  // These two wait for a thread of Spawn only if the time must advance, so that a test can cause a
  // fault in the middle of that thread's work.
  void SettleAfterFault();
  bool AdvanceIfNeeded(const std::function<bool()>& condition, LocalTime end);
  // Makes Settle and AdvanceUntil run this io_context, which has no thread of its own.
  void Drive(boost::asio::io_context& context);
  [[nodiscard]] SpawnedThreads& spawned_threads() { return spawned_threads_; }

  // -- faults --
  void SetDelay(int64_t ms);
  void SetUnreachable(bool is_unreachable);
  // Exempts the clients of this io_context from SetDelay and SetUnreachable.
  void Exempt(boost::asio::io_context& context);
  // Ends the session, and notifies its client before any other client is granted one of its locks.
  // Returns whether the session has ended. It stays alive if its client cannot be notified now,
  // because the cluster is unreachable or the client is not connected to the leader.
  bool EndSession(SessionId session);

  // Calls `action` with the nodes, lets them settle, and returns its result.
  template <typename Action>
  auto WithNodes(Action action) ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    auto result = action(nodes_);
    SettleNodes();
    return result;
  }

 private:
  class FakeWire;

  // An execution context that has clients.
  struct Place {
    boost::asio::io_context* io = nullptr;  // null unless the context is known to be one
    std::weak_ptr<void> timer_check;        // lives until the context has served WakeTimers
    bool is_driven = false;
    std::optional<std::weak_ptr<internal::BackgroundLoop>> background;  // of a BlockingClient
    std::set<LocalTime> timers;  // expiry times, including those of cancelled timers
    std::vector<std::weak_ptr<StrandProbe>> strands;
  };
  // The client's end of a connection.
  struct Client {
    client::Strand loop;
    std::weak_ptr<client::WireListener> listener;
    bool is_exempt = false;
  };
  struct LateAnswer {
    LocalTime due;
    Nodes::Answer answer;
  };
  // Data that a client sent while the cluster was unreachable.
  struct Unsent {
    node::ConnectionId connection;
    std::string bytes;  // empty if the client closed the connection
  };

  void OnSent(node::ConnectionId connection, std::string bytes);
  void OnHungUp(node::ConnectionId connection);
  Place& PlaceOf(boost::asio::execution_context& context, boost::asio::io_context* io)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Leave(boost::asio::execution_context* context);

  // Advances the time to the next event, but not beyond `end`. Returns true if clients have work.
  bool Step(LocalTime end);
  // Runs clients and spawned threads until both are idle. Returns false if `is_over` is true first.
  bool SettleSpawnedThreads(const std::function<bool()>& is_over);
  // Returns true if a client runs on threads that cannot be asked whether they are idle.
  [[nodiscard]] bool HasThreadPool() ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns the number of threads that belong to BlockingClients.
  size_t SettleClients();
  // Returns false if a client of this context may still have work.
  [[nodiscard]] bool Drain(boost::asio::execution_context& context);
  // Makes a context that cannot be polled, such as a thread pool, check its timers.
  void WakeTimers(const client::Strand& strand);
  // Passes the times of CheckTimersAt to all places, and returns `events_`.
  uint64_t CountEvents() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SettleNodes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void PassOn(Nodes::Answer answer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Delivers the delayed replies of this connection now.
  void PassOnLate(node::ConnectionId connection) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Tell(const Client& client, std::function<void(client::WireListener&)> what)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CheckThread();

  const std::thread::id thread_ = std::this_thread::get_id();
  OtherThreads other_threads_;
  SpawnedThreads spawned_threads_;

  Mutex checks_mutex_;  // No other mutex is taken under it.
  std::set<LocalTime> checks_ ABSL_GUARDED_BY(checks_mutex_);

  Mutex mutex_;
  const boost::asio::io_context* exempt_ ABSL_GUARDED_BY(mutex_) = nullptr;
  Nodes nodes_ ABSL_GUARDED_BY(mutex_);
  std::map<boost::asio::execution_context*, Place> places_ ABSL_GUARDED_BY(mutex_);
  std::map<node::ConnectionId, Client> clients_ ABSL_GUARDED_BY(mutex_);
  std::set<LocalTime> wait_ends_ ABSL_GUARDED_BY(mutex_);  // the deadlines of other threads
  std::deque<LateAnswer> late_ ABSL_GUARDED_BY(mutex_);
  std::vector<Unsent> unsent_ ABSL_GUARDED_BY(mutex_);
  int64_t delay_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_unreachable_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_held_back_ ABSL_GUARDED_BY(mutex_) = false;  // replies are held back during EndSession
  uint64_t seed_ ABSL_GUARDED_BY(mutex_) = 0;
  // Counts the events that may give a client work.
  uint64_t events_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_FAKE_ENVIRONMENT_H_
