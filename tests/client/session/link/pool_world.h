// PoolWorld runs a ConnectionPool against nodes whose behaviour a function decides for each dial.
#ifndef LOCKD_TESTS_CLIENT_SESSION_LINK_POOL_WORLD_H_
#define LOCKD_TESTS_CLIENT_SESSION_LINK_POOL_WORLD_H_

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "client/session/link/connection_pool.h"
#include "client/session/request_encoder.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"

namespace lockd::client {

class PoolWorld {
 public:
  enum class Does : uint8_t {
    kNothing,
    kRefuse,
    kAccept,
    kTurnAway,  // as a full node does
    kLead,
    kRelay,
    kRedirect,
    kLackLeader
  };
  struct Node {
    Does does = Does::kNothing;
    int64_t after_ms = 1;
    uint64_t id = 0;         // If it is set, the node offers polls.
    int64_t connect_ms = 0;  // by default, the connect ends with the hello
    uint64_t cluster_id = 5;
  };
  using Network = std::function<Node(const std::string& address)>;
  struct OpenDial {
    std::string address;
    LocalTime at;
    Node node;
  };

  explicit PoolWorld(const std::vector<std::string>& endpoints, bool has_standbys = false)
      : options_{.endpoints = endpoints,
                 .first_endpoint = endpoints.front(),
                 .greeting = {},
                 .has_standbys = has_standbys},
        pool(options_, 1, actions_, errors) {}

  // The members have the ids 1, 2, and so on.
  void SetMembers(const std::vector<std::string>& addresses) {
    std::vector<ConnectionPool::Member> members;
    members.reserve(addresses.size());
    for (const std::string& each : addresses) members.push_back({NodeId{members.size() + 1}, each});
    pool.OnMembers(now, members, {NodeId{leader}, ""});
  }
  // Returns true as soon as a node is found.
  bool Run(int64_t ms, const Network& network) {
    found.reset();
    for (const LocalTime end = AddMs(now, ms); !found && now < end; now = AddMs(now, 1)) {
      for (const auto& [link, dial] : std::map(open)) {
        if (now == AddMs(dial.at, dial.node.connect_ms)) Deliver(link, {Does::kAccept});
        if (now == AddMs(dial.at, dial.node.after_ms)) Deliver(link, dial.node);
      }
      if (now >= pool.NextWakeup()) pool.OnTime(now);
      EXPECT_GT(pool.NextWakeup(), now);
      for (const LinkId link : std::exchange(actions_.close, {})) open.erase(link);
      for (const Dial& dial : std::exchange(actions_.dial, {})) {
        open[dial.link] = {dial.address, now, network(dial.address)};
        dialled.push_back(dial.address);
      }
      for (const Poll& poll : std::exchange(actions_.poll, {})) {
        OpenDial& dial = open.at(poll.link);
        EXPECT_EQ(poll.bytes, RequestEncoder::LeaderPoll());
        ++polls;
        dial.at = now;
        dial.node.does = polled == Does::kRelay && dial.node.id == leader ? Does::kLead : polled;
        dial.node.after_ms = polled == Does::kLackLeader ? kLeaderPollMs : 1;
      }
      open_max = std::max(open_max, open.size());
    }
    return found.has_value();
  }
  // Lets the node of the open connection to `address` act in the next millisecond.
  void Let(const std::string& address, Does does) {
    OpenDial& dial = open.at(LinkTo(address));
    dial.at = now;
    dial.node.does = does;
    dial.node.after_ms = 1;
  }
  [[nodiscard]] LinkId LinkTo(const std::string& address) const {
    for (const auto& [link, dial] : open) {
      if (dial.address == address) return link;
    }
    return {};
  }
  [[nodiscard]] std::vector<std::string> OpenAddresses() const {
    std::vector<std::string> addresses;
    addresses.reserve(open.size());
    for (const auto& [link, dial] : open) addresses.push_back(dial.address);
    return addresses;
  }
  [[nodiscard]] int64_t CountOf(const std::string& address) const {
    return std::ranges::count(dialled, address);
  }

 private:
  void Deliver(LinkId link, const Node& node) {
    const Does does = node.does;
    if (does == Does::kNothing || found) return;
    if (does == Does::kRefuse) {
      open.erase(link);
      return pool.OnClosed(now, link, "refused", Permanence::kTransient);
    }
    std::ignore = pool.OnConnected(now, link, {});
    if (does == Does::kAccept) return;
    std::string bytes;
    if (does == Does::kTurnAway) {
      pb::Reason reason;
      reason.set_code(pb::ERROR_CODE_RESOURCE_EXHAUSTED);
      AppendFrame(bytes, {.opcode = Opcode::kReason}, reason);
    } else {
      AppendFrame(bytes, {.opcode = Opcode::kHello, .flags = kFlagReply}, HelloOf(node));
    }
    found = pool.OnBytes(now, link, bytes);
    if (found) open.erase(link);
  }
  [[nodiscard]] pb::ServerHello HelloOf(const Node& node) const {
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(1);
    hello.set_feature_level(6);
    hello.set_cluster_id(node.cluster_id);
    hello.set_node_id(node.does == Does::kLead ? leader : 1);
    hello.set_features(node.does == Does::kRedirect ? 0 : kClientFeatureRelay);
    if (node.id != 0) {
      hello.set_node_id(node.id);
      hello.set_features(kClientFeatureRelay | kClientFeatureLeaderPoll |
                         (counts_spares ? kClientFeatureSpare : 0));
    }
    if (node.does != Does::kLackLeader) {
      hello.mutable_leader()->set_node_id(leader);
      hello.mutable_leader()->set_client_address(leader_address);
    }
    return hello;
  }

  const FinderOptions options_;
  LinkActions actions_;

 public:
  LocalTime now{1'000'000'000};
  uint64_t leader = 2;
  std::string leader_address = "leader";
  bool counts_spares = false;
  Does polled =
      Does::kLackLeader;  // how the nodes answer polls; `leader` leads if the others relay
  EndpointErrors errors;
  ConnectionPool pool;
  std::optional<ConnectionPool::Found> found;
  std::map<LinkId, OpenDial> open;
  size_t open_max = 0;
  size_t polls = 0;
  std::vector<std::string> dialled;
};

using Does = PoolWorld::Does;

inline PoolWorld::Network All(Does does, int64_t after_ms = 1) {
  return [=](const std::string&) { return PoolWorld::Node{does, after_ms}; };
}

inline PoolWorld::Network ByAddress(const std::map<std::string, PoolWorld::Node>& nodes) {
  return [=](const std::string& address) {
    return nodes.contains(address) ? nodes.at(address) : PoolWorld::Node();
  };
}

}  // namespace lockd::client

#endif  // LOCKD_TESTS_CLIENT_SESSION_LINK_POOL_WORLD_H_
