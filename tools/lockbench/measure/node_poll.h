// NodePoll: asks each node for its status again and again, and tells what has changed.
//
// It begins with the endpoints, and adds the members that they name. Each node is asked by itself,
// so that a dead one does not delay the news from the others.
//
// It has a thread of its own: on a loop that is late, its calls would time out by no node's fault.
//
// Threading: its owner's; `tell` is called on its own thread.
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
  // Asks from now on, until it is destroyed.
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
  std::deque<Target> targets_;  // handlers refer to them
  std::thread thread_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_POLL_H_
