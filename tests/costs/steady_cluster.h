// SteadyCluster: three nodes and eight clients that lock and unlock, without sockets, disks or
// randomness. Every run does the same work, so the cost in the nodes can be counted.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_COSTS_STEADY_CLUSTER_H_
#define LOCKD_TESTS_COSTS_STEADY_CLUSTER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/node.h"

namespace lockd::costs {

struct Allocations {
  uint64_t leader = 0;
  uint64_t followers = 0;  // the sum of both
};

class SteadyCluster {
 public:
  // Elects a leader and opens a session for each client.
  SteadyCluster();

  // Commits one entry that acquires `locks` new names, and one that releases them.
  void Cycle(size_t locks);

  // Starts counting allocations in the nodes. Callgrind sees them under AsLeader and AsFollower.
  void BeginCounting() { is_counting_ = true; }
  [[nodiscard]] const Allocations& allocations() const { return allocations_; }
  // Returns the number of loop iterations that both applied an entry and issued a disk write.
  [[nodiscard]] uint64_t delayed_writes() const { return delayed_writes_; }

 private:
  struct Machine {
    std::unique_ptr<node::Node> node;
    node::NodeActions actions;
    bool has_input = true;
  };
  struct Hold {
    std::string name;
    uint64_t token = 0;
  };
  struct Client {
    uint64_t session = 0;
    uint64_t sequence = 0;
    uint64_t answered = 0;
    std::vector<Hold> holds;
    size_t granted = 0;
  };
  struct Delivery {
    node::PeerLinkId link;
    std::string bytes;
  };

  void Call(Machine& machine, absl::FunctionRef<void(node::Node&)> call);
  // Runs until all nodes are idle.
  void Settle();
  void Turn(size_t machine);
  void Ask(size_t client, Opcode opcode, const google::protobuf::MessageLite& request);
  void FillMutation(size_t client, pb::Mutation* mutation);
  static void OnAnswer(Client& client, const FrameView& frame);

  std::array<Machine, 3> machines_;
  std::array<Client, 8> clients_;
  size_t leader_ = 0;
  std::vector<size_t> link_ends_;  // the machine of each end; 2n + 1 and 2n + 2 form a link
  std::deque<Delivery> deliveries_;
  LocalTime now_;
  uint64_t names_ = 0;
  uint32_t last_request_id_ = 0;
  bool is_counting_ = false;
  Allocations allocations_;
  uint64_t delayed_writes_ = 0;
};

}  // namespace lockd::costs

#endif  // LOCKD_TESTS_COSTS_STEADY_CLUSTER_H_
