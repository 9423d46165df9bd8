// SimFlooder: clients that pipeline large reads, so that a trunk's windows fill in both directions.
//
// Each flood has its own connection, and asks to be relayed. Every request reads a free lock with a
// long name of its own, which the reply repeats. So a reply that reaches the wrong channel, or arrives
// twice, fails the run.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_FLOODER_H_
#define LOCKD_TESTS_SIM_SIM_FLOODER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "protocol/frame_decoder.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_network.h"

namespace lockd::sim {

class SimFlooder : public Host {
 public:
  // So many requests fill a channel's window three times.
  static constexpr uint64_t kRequestsMax = 240;

  SimFlooder(Scheduler* scheduler, SimNetwork* network, HostId host);

  // Sends the requests to `node`. Hangs up after so many replies, or the last, or ten seconds.
  void Flood(HostId node, uint64_t requests, uint64_t replies);

  [[nodiscard]] size_t floods_in_progress() const { return floods_.size(); }
  // Counts the floods that got a reply without an error to every request.
  [[nodiscard]] uint64_t floods_served() const { return floods_served_; }

  void OnDialed(LinkId link) override;
  void OnDialFailed(LinkId link, bool /*refused*/) override { floods_.erase(link); }
  void OnAccepted(LinkId link, bool is_peer_port) override;
  void OnBytes(LinkId link, std::string bytes) override;
  void OnLinkClosed(LinkId link) override { floods_.erase(link); }

 private:
  struct Connection {
    uint64_t requests = 0;
    uint64_t replies_max = 0;
    uint64_t replies = 0;
    uint64_t successes = 0;
    uint32_t last_request = 0;
    std::set<uint32_t> pending;
    FrameDecoder decoder{kClientFrameBytesMax};
  };

  void SendThrough(LinkId link, Connection& flood, uint64_t last_request);
  void OnReply(LinkId link, Connection& flood, const FrameView& frame);
  void HangUp(LinkId link);

  Scheduler* const scheduler_;
  SimNetwork* const network_;
  const HostId host_;
  std::map<LinkId, Connection> floods_;
  uint64_t floods_served_ = 0;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_FLOODER_H_
