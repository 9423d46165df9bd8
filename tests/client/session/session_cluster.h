// ClusterClient and SessionCluster: session machines against real nodes, by hand: no sockets, no
// clock but the one in the test. What crosses the line is bytes, as between the programs.
//
//   TEST_F(SessionCluster, ...) {
//     Start(3);
//     ClusterClient& client = AddClient();
//     const OperationId acquire = client.Acquire("a");
//     ASSERT_TRUE(RunUntil([&] { return client.IsHeld(acquire); }));
//
// Threading: pure value.
#ifndef LOCKD_TESTS_CLIENT_SESSION_SESSION_CLUSTER_H_
#define LOCKD_TESTS_CLIENT_SESSION_SESSION_CLUSTER_H_

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/session/request_encoder.h"
#include "client/session/session_fsm.h"
#include "tests/server/node/node_env.h"
#include "tests/support/acquire_options.h"

namespace lockd::client {

// One session machine and its connection into the nodes of an env.
class ClusterClient {
 public:
  ClusterClient(node::NodeEnv& env, uint64_t seed, SessionConfig config)
      : env_(env),
        fsm_(Complete(env, std::move(config)), std::string(kNonceBytes, static_cast<char>(seed)),
             seed, env.now()) {}

  // Everything that can happen without time passing. True: something happened.
  bool Step() {
    bool happened = false;
    const LocalTime now = env_.now();
    if (is_cut_) return false;
    for (const auto& [link, to] : std::map(links_)) {
      if (mute_nodes_.contains(to.node)) continue;
      std::string bytes;
      for (const node::Received& received : env_.TakeReceived(to.node, to.connection)) {
        AppendFrame(bytes, received.header, received.payload);
      }
      if (!bytes.empty()) {
        fsm_.OnBytes(now, link, bytes);
        happened = true;
      }
      if (env_.WasClosed(to.node, to.connection)) {
        links_.erase(link);
        fsm_.OnDisconnected(now, link);
        happened = true;
      }
    }
    fsm_.OnTime(now);
    return Carry(fsm_.TakeActions(now)) || happened;
  }

  // Nothing passes between this client and the nodes; nobody learns of it.
  void Cut() { is_cut_ = true; }
  // The same for these nodes: they accept connections and never say a word.
  void Mute(std::set<int> nodes) { mute_nodes_ = std::move(nodes); }
  // Its connection breaks, and what was on the way to it is lost.
  void BreakLink() {
    for (const auto& [link, to] : std::exchange(links_, {})) {
      env_.Disconnect(to.node, to.connection);
      fsm_.OnDisconnected(env_.now(), link);
    }
  }
  // The process ends.
  void Crash() {
    is_cut_ = true;
    for (const auto& [link, to] : std::exchange(links_, {}))
      env_.Disconnect(to.node, to.connection);
  }
  // Only time passes for a client that is cut off.
  void OnTimeAlone() {
    fsm_.OnTime(env_.now());
    Collect(fsm_.TakeActions(env_.now()));
  }

  OperationId Acquire(absl::string_view name, int64_t wait_ms = kWaitForever,
                      int64_t max_hold_ms = 0) {
    return fsm_.Acquire(env_.now(), name, OptionsOfMs(wait_ms, max_hold_ms));
  }
  void Cancel(OperationId acquire) { fsm_.Cancel(env_.now(), acquire); }
  bool Release(OperationId hold) { return fsm_.Release(env_.now(), hold); }
  void Close() { fsm_.Close(env_.now()); }

  [[nodiscard]] bool IsOpen() const { return opened_; }
  [[nodiscard]] bool IsHeld(OperationId hold) const { return fsm_.IsHeld(hold, env_.now()); }
  [[nodiscard]] bool IsDone(OperationId acquire) const { return done_.count(acquire) > 0; }
  [[nodiscard]] AcquireStatus StatusOf(OperationId acquire) const {
    return done_.at(acquire).status;
  }
  [[nodiscard]] uint64_t TokenOf(OperationId acquire) const {
    return done_.at(acquire).grant.token.value();
  }
  [[nodiscard]] bool IsReleased(OperationId hold) const {
    return released_.count(hold) > 0 && released_.at(hold) == ReleaseStatus::kReleased;
  }
  [[nodiscard]] bool session_lost() const { return session_lost_; }
  [[nodiscard]] bool closed() const { return closed_; }
  SessionFsm& fsm() { return fsm_; }

 private:
  static SessionConfig Complete(node::NodeEnv& env, SessionConfig config) {
    if (!config.endpoints.empty()) return config;
    for (int id = 1; id <= env.count(); ++id) {
      config.endpoints.push_back(env.options(id).client_address);
    }
    return config;
  }

  bool Carry(SessionActions actions) {
    bool happened = !actions.close.empty() || !actions.dial.empty() || !actions.send.empty();
    for (const LinkId link : actions.close) {
      const auto closed = links_.extract(link);
      if (!closed.empty()) env_.Disconnect(closed.mapped().node, closed.mapped().connection);
    }
    for (const Dial& dial : actions.dial) {
      int node = 0;
      for (int id = 1; id <= env_.count(); ++id) {
        if (env_.options(id).client_address == dial.address && env_.IsUp(id)) node = id;
      }
      if (node == 0) {
        fsm_.OnDisconnected(env_.now(), dial.link);
      } else {
        links_[dial.link] = {node, env_.Connect(node)};
        Send(dial.link, fsm_.OnConnected(env_.now(), dial.link));
      }
    }
    for (const Poll& poll : actions.poll) Send(poll.link, poll.bytes);
    happened = happened || !actions.poll.empty();
    Send(actions.send_link, actions.send);
    return Collect(std::move(actions)) || happened;
  }

  void Send(LinkId link, const std::string& bytes) {
    const auto to = links_.find(link);
    if (bytes.empty() || to == links_.end() || mute_nodes_.contains(to->second.node)) return;
    env_.SendBytes(to->second.node, to->second.connection, bytes);
  }

  bool Collect(SessionActions actions) {
    opened_ = opened_ || (actions.opened && actions.opened->status == OpenStatus::kOpened);
    for (AcquireDone& done : actions.acquires) done_[done.operation] = done;
    for (const ReleaseDone& done : actions.releases) released_[done.hold] = done.status;
    session_lost_ = session_lost_ || actions.session_lost;
    closed_ = closed_ || actions.closed.has_value();
    return !actions.acquires.empty() || !actions.releases.empty();
  }

  node::NodeEnv& env_;
  SessionFsm fsm_;
  struct Peer {
    int node = 0;
    node::ConnectionId connection;
  };
  std::map<LinkId, Peer> links_;
  std::set<int> mute_nodes_;
  bool is_cut_ = false;
  bool opened_ = false;
  bool session_lost_ = false;
  bool closed_ = false;
  std::map<OperationId, AcquireDone> done_;
  std::map<OperationId, ReleaseStatus> released_;
};

class SessionCluster : public testing::Test {
 protected:
  void Start(int nodes) {
    env_ = std::make_unique<node::NodeEnv>(nodes);
    env_->StartAll();
    env_->AwaitLeader();
  }

  ClusterClient& AddClient(int64_t ttl_ms = 10'000, int64_t grace_ms = 0) {
    SessionConfig config;
    config.ttl_ms = ttl_ms;
    config.grace_ms = grace_ms;
    return AddClient(std::move(config));
  }
  // Without endpoints it gets those of all nodes.
  ClusterClient& AddClient(SessionConfig config) {
    clients_.push_back(
        std::make_unique<ClusterClient>(*env_, clients_.size() + 1, std::move(config)));
    ClusterClient& client = *clients_.back();
    EXPECT_TRUE(RunUntil([&] { return client.IsOpen(); }));
    return client;
  }

  // Lets time pass in small steps, with all clients taking part, until it is true.
  bool RunUntil(const std::function<bool()>& condition, int64_t ms_max = 20'000) {
    for (int64_t ms = 0; ms < ms_max; ms += 5) {
      bool happened = true;
      for (int round = 0; happened && round < 100; ++round) {
        env_->Settle();
        happened = false;
        for (auto& client : clients_) happened = client->Step() || happened;
      }
      if (condition()) return true;
      if (HasFatalFailure()) return false;
      env_->RunFor(5);
    }
    return false;
  }
  void RunFor(int64_t ms) {
    RunUntil([] { return false; }, ms);
  }

  node::NodeEnv& env() { return *env_; }

 private:
  std::unique_ptr<node::NodeEnv> env_;
  std::vector<std::unique_ptr<ClusterClient>> clients_;
};

}  // namespace lockd::client

#endif  // LOCKD_TESTS_CLIENT_SESSION_SESSION_CLUSTER_H_
