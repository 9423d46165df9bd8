// NodePoll: polls the status of every node and reports changes.
//
// It starts with the endpoints and adds the members that they list. Each node is polled
// independently, so that a dead node does not delay updates from the others.
//
// It runs on its own thread. On lockbench's main loop, an overload could make the status requests
// time out although the nodes are healthy.
//
// Threading: the owner's thread; `tell` is called on the polling thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_POLL_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_POLL_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <deque>
#include <string>
#include <thread>

#include <lockd/client.h>
#include "absl/functional/any_invocable.h"
#include "tools/lockbench/measure/node_changes.h"

namespace lockd::lockbench {

class NodePoll {
 public:
  // Starts polling, and continues until the object is destroyed.
  NodePoll(const ClientOptions& options, absl::AnyInvocable<void(const NodeEvent&)> tell);
  ~NodePoll();

 private:
  struct Target {
    std::string address;
    NodeId node_id;  // zero: not known yet
    boost::asio::steady_timer pause;
  };

  void Add(const std::string& address, NodeId node_id);
  void Ask(Target& target);
  void OnAnswer(Target& target, const absl::StatusOr<NodeStatus>& status);

  boost::asio::io_context context_{1};
  Client client_;
  absl::AnyInvocable<void(const NodeEvent&)> tell_;
  NodeChanges changes_;
  std::deque<Target> targets_;  // a deque, because handlers keep references
  std::thread thread_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_POLL_H_
