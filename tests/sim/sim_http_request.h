// SimHttpRequest: one HTTP request in the process of a simulated node. It runs a production
// exchange as server/api/api_connection.h does, without sockets and HTTP syntax.
//
//   RetriesKeepTheirPlace  Unless its caller hangs up, a request with a secret is withdrawn no sooner
//                          than 5 s after its 503, and never because it is stopped or superseded.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_HTTP_REQUEST_H_
#define LOCKD_TESTS_SIM_SIM_HTTP_REQUEST_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/api/exchange.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_node.h"

namespace lockd::sim {

class SimHttpRequest final : public SimNode::Guest,
                             public std::enable_shared_from_this<SimHttpRequest> {
 public:
  struct Options {
    std::function<std::unique_ptr<api::Exchange>(api::LinkState*)> make_exchange{};
    bool has_secret = false;  // of an acquire
    // Also called after a hang-up. `took` is the time from the start of the exchange to its last
    // step before the response, which was its last chance to notice a hang-up.
    std::function<void(const http::Response&, Time took)> on_response{};
    // The node has stopped or crashed before the exchange was done.
    std::function<void()> on_node_gone = [] {};
    // The exchange has got the reply to its `count`th open or attach of a session that it opened.
    std::function<void(SessionId, uint64_t count)> on_epoch = [](SessionId, uint64_t) {};
    std::function<void(const std::string&)> trace{};  // may be empty
  };

  // `node` keeps the request alive until it is done. A node that is down never responds.
  static std::shared_ptr<SimHttpRequest> Send(const Scheduler* scheduler, SimNode* node,
                                              uint64_t seed, Options options);
  SimHttpRequest(const Scheduler* scheduler, SimNode* node, uint64_t seed, Options options);

  void HangUp();

  void OnOutput(const std::string& frames) override;
  void OnStop() override;
  void OnProcessEnded() override;

 private:
  void Start();
  void AdvanceIn(Time delay);
  void Advance();
  void ReadClusterInfo();
  void CheckWithdrawal() const;
  void Observe(const FrameView& frame);

  const Scheduler* const scheduler_;
  SimNode& node_;
  const Options options_;
  api::LinkState link_;
  std::unique_ptr<api::Exchange> exchange_;  // null before its start and after its end
  node::ConnectionId connection_;
  std::string frames_;
  Time started_at_ = 0;
  Time advanced_at_ = 0;
  Time responded_at_ = SimClock::kNever;
  uint64_t timers_ = 0;  // Only the latest one counts.
  SessionId session_;
  uint64_t epochs_ = 0;
  bool has_hung_up_ = false;
  bool is_stopping_ = false;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_HTTP_REQUEST_H_
