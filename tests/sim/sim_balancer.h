// SimBalancer: a TCP load balancer in front of all nodes.
//
// It accepts every connection, dials the nodes in turn, and copies bytes both ways. It has no health
// checks, because a real one goes on dialling a failed node for seconds.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_BALANCER_H_
#define LOCKD_TESTS_SIM_SIM_BALANCER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/sim_network.h"

namespace lockd::sim {

class SimBalancer : public Host {
 public:
  // The nodes are the first `nodes` hosts.
  SimBalancer(SimNetwork* network, HostId host, size_t nodes);

  void OnDialed(LinkId link) override;
  void OnDialFailed(LinkId link, bool /*refused*/) override { OnLinkClosed(link); }
  void OnAccepted(LinkId link, bool is_peer_port) override;
  void OnBytes(LinkId link, std::string bytes) override;
  void OnLinkClosed(LinkId link) override;

 private:
  SimNetwork* const network_;
  const HostId host_;
  const size_t nodes_;
  uint64_t accepted_ = 0;
  std::map<LinkId, LinkId> other_;        // both ways
  std::map<LinkId, std::string> unsent_;  // for each link to a node that is being dialled
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_BALANCER_H_
